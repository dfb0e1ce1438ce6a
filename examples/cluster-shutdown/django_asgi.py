"""Leaves the cluster when uvicorn stops a Django project. Put this at the end of `asgi.py`.

Uvicorn skips `atexit` after SIGTERM, and Django has no lifespan, so this wrapper adds one.

Uvicorn first waits for open responses. If yours can be long, set `--timeout-graceful-shutdown`, so that the process
leaves before it is killed.

Uvicorn's `--limit-max-requests` can stop all workers at once, which loses the counters. With that option on one
machine, use the file store.
"""

from typing import Any

from django.core.asgi import get_asgi_application

from ratelimit import Cluster


def with_lifespan(django_app: Any) -> Any:
    async def application(scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] != "lifespan":
            await django_app(scope, receive, send)
            return
        await receive()
        await send({"type": "lifespan.startup.complete"})
        await receive()
        Cluster.leave_all()
        await send({"type": "lifespan.shutdown.complete"})

    return application


application = with_lifespan(get_asgi_application())
