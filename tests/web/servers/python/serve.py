"""Serves the table's routes with a framework of Python: `serve.py NAME`."""

import json
import os
import socket
import sys
from collections.abc import Callable
from functools import reduce
from pathlib import Path
from typing import Any

from ratelimit import Limiter
from ratelimit.web import RateLimit, RateLimitMiddleware, by_header, by_ip, decisions

METHODS = ["GET", "HEAD", "POST", "OPTIONS"]
urlpatterns: list[Any] = []
limits_by_path: dict[str, list[RateLimit]] = {}


def fail(_: object) -> None:
    raise LookupError("the application's own error")


def user(request: Any) -> Any:
    return request.headers.get("x-user")


def by_plan(limiter: Limiter) -> Callable[[Any], Limiter]:
    return lambda request: limiter.with_limits(text) if (text := request.headers.get("x-plan")) else limiter


def routes(respond: Callable[[str, int, dict[str, str]], Any]) -> list[tuple[str, list[RateLimit]]]:
    """Returns each path with its limits. `respond` makes a response of a body, a status and headers."""
    words: dict[str, dict[str, Any]] = {
        "key": {
            "header": by_header("x-key"),
            "host": by_header("host"),
            "proxy": by_ip(trusted_proxies=1),
            "function": user,
            "list": [by_header("x-key"), user],
            "throws": fail,
        },
        "cost": {"function": lambda request: int(request.headers["x-cost"])},
        "skip": {"function": lambda request: "x-skip" in request.headers},
        "refund_if": {"success": lambda status: status < 400, "throws": fail},
        "on_denied": {
            "body": lambda *_: "slow down",
            "status": lambda *_: respond("slow down", 418, {}),
            "retry": lambda *_: respond("slow down", 429, {"Retry-After": "120"}),
        },
    }

    def limit(given: dict[str, Any]) -> RateLimit:
        if given.pop("plan", None):
            given["limit"] = by_plan(Limiter(given["limit"], lockout_ms=given.pop("lockout_ms", None)))
        return RateLimit(**{name: words.get(name, {}).get(value, value) for name, value in given.items()})

    table = json.loads(Path(os.environ["ROUTES"]).read_text("utf-8"))
    limits_by_path.update((route["path"], list(map(limit, route["limits"]))) for route in table)
    return list(limits_by_path.items())


def answer(request: Any) -> tuple[str, int]:
    limits = limits_by_path[getattr(request, "path", None) or request.url.path]
    for call in filter(None, request.headers.get("x-calls", "").split(",")):
        method, index, *cost = call.split()
        getattr(limits[int(index)], method)(request, *map(int, cost))
    remaining = ",".join(str(decision.remaining) for decision in decisions(request))
    return f"remaining={remaining}", int(request.headers.get("x-status", 200))


def decorated(view: Any, decorators: list[Any]) -> Any:
    return reduce(lambda inner, decorator: decorator(inner), reversed(decorators), view)


def starlette() -> Any:
    from starlette.applications import Starlette
    from starlette.middleware import Middleware
    from starlette.responses import PlainTextResponse
    from starlette.routing import Route

    async def view(request: Any) -> Any:
        return PlainTextResponse(*answer(request))

    app = Starlette()
    for path, limits in routes(PlainTextResponse):
        middleware = [Middleware(RateLimitMiddleware, limit=limit) for limit in limits]
        app.routes.append(Route(path, view, methods=METHODS, middleware=middleware))
    return app


def fastapi() -> Any:
    from fastapi import FastAPI, Request
    from fastapi.responses import PlainTextResponse

    async def view(request: Request) -> Any:
        return PlainTextResponse(*answer(request))

    app = FastAPI()
    app.add_middleware(RateLimitMiddleware)
    for path, limits in routes(PlainTextResponse):
        app.add_api_route(path, view, methods=METHODS, dependencies=[limit.fastapi() for limit in limits])
    return app


def flask() -> Any:
    from flask import Flask, request

    app = Flask(__name__)
    for path, limits in routes(lambda *response: response):
        view = decorated(lambda: answer(request), [limit.flask for limit in limits])
        app.add_url_rule(path, path, view, methods=METHODS)
    return app


def django(kind: str) -> Any:
    from django.conf import settings
    from django.core.asgi import get_asgi_application
    from django.core.wsgi import get_wsgi_application
    from django.http import HttpResponse
    from django.urls import path

    settings.configure(
        ALLOWED_HOSTS=["*"],
        SECRET_KEY=os.urandom(16).hex(),
        ROOT_URLCONF=__name__,
        MIDDLEWARE=["ratelimit.web.django.RateLimitMiddleware"],
        REST_FRAMEWORK={"UNAUTHENTICATED_USER": None, "DEFAULT_AUTHENTICATION_CLASSES": []},
    )
    app = get_asgi_application() if kind == "asgi" else get_wsgi_application()

    def respond(body: str, status: int, headers: dict[str, str] | None = None) -> Any:
        return HttpResponse(body, status=status, headers=headers, content_type="text/plain")

    def view(request: Any) -> Any:
        return respond(*answer(request))

    async def async_view(request: Any) -> Any:
        return view(request)

    for route, limits in routes(respond):
        if kind == "drf":
            from rest_framework.decorators import api_view, throttle_classes

            limited = decorated(view, [api_view(METHODS), throttle_classes([limit.drf for limit in limits])])
        else:
            limited = decorated(async_view if kind == "asgi" else view, [limit.django for limit in limits])
        urlpatterns.append(path(route.removeprefix("/"), limited))
    return app


def run_asgi(app: Any, listener: socket.socket) -> None:
    import uvicorn

    uvicorn.Server(uvicorn.Config(app, proxy_headers=False, log_level="warning")).run([listener])


def run_wsgi(app: Any, listener: socket.socket) -> None:
    from werkzeug.serving import make_server

    make_server("127.0.0.1", 0, app, threaded=True, fd=listener.fileno()).serve_forever()


SERVERS: dict[str, tuple[Callable[[], Any], Callable[[Any, socket.socket], None]]] = {
    "starlette": (starlette, run_asgi),
    "fastapi": (fastapi, run_asgi),
    "flask": (flask, run_wsgi),
    "django-wsgi": (lambda: django("wsgi"), run_wsgi),
    "django-asgi": (lambda: django("asgi"), run_asgi),
    "drf": (lambda: django("drf"), run_wsgi),
}


def main() -> None:
    make, run = SERVERS[sys.argv[1]]
    app = make()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        print(f"listening on {listener.getsockname()[1]}", flush=True)
        run(app, listener)


if __name__ == "__main__":
    main()
