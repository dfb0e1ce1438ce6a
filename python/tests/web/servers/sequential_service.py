"""One service in each framework, with one place. The path's last part selects the kind of response."""

import gc
import io
import os
from collections.abc import AsyncIterator, Iterator
from typing import Any

from ratelimit import Concurrency
from ratelimit.web import RateLimit

# Neither the garbage collector nor an expiry may free a place that the middleware has missed.
gc.disable()
jobs = Concurrency(1, name=os.environ["NAME"], store=os.environ["LIMITS"], lease_ms=3_600_000)
limit = RateLimit(jobs, key=lambda: "ada")
urlpatterns: list[Any] = []
SIZED = {"Content-Length": "3"}


def chunks() -> Iterator[str]:
    yield "é"
    yield "a"


async def async_chunks() -> AsyncIterator[str]:
    for chunk in chunks():
        yield chunk


def flask(decorate: Any = limit.flask) -> Any:
    from flask import Flask, Response, abort, send_file, stream_with_context

    responses: dict[str, Any] = {
        "plain": lambda: "done",
        "empty": lambda: Response(chunks(), 204),
        "stream": lambda: Response(stream_with_context(chunks())),
        "sized": lambda: Response(chunks(), headers=SIZED),
        "file": lambda: send_file(io.BytesIO(bytes(100_000)), "text/plain"),
        "missing": lambda: abort(404),
        "fail": lambda: 1 / 0,
    }
    app = Flask(__name__)
    app.add_url_rule("/view/<kind>", "view", decorate(lambda kind: responses[kind]()))
    return app


def wsgi() -> Any:
    return limit.wsgi(flask(lambda view: view))


def django(is_asgi: bool, has_middleware: bool) -> Any:
    from django import http
    from django.conf import settings
    from django.core.asgi import get_asgi_application
    from django.core.wsgi import get_wsgi_application
    from django.urls import path

    settings.configure(
        ROOT_URLCONF=__name__,
        ALLOWED_HOSTS=["*"],
        SECRET_KEY="test",
        MIDDLEWARE=["ratelimit.web.django.RateLimitMiddleware"] if has_middleware else [],
        REST_FRAMEWORK={"UNAUTHENTICATED_USER": None, "DEFAULT_AUTHENTICATION_CLASSES": []},
    )
    app = get_asgi_application() if is_asgi else get_wsgi_application()
    from rest_framework.decorators import api_view, throttle_classes
    from rest_framework.response import Response

    stream = async_chunks if is_asgi else chunks
    responses: dict[str, Any] = {
        "plain": lambda: http.HttpResponse("done"),
        "empty": lambda: http.HttpResponse(status=204),
        "stream": lambda: http.StreamingHttpResponse(stream()),
        "sized": lambda: http.StreamingHttpResponse(stream(), headers=SIZED),
        "file": lambda: http.FileResponse(io.BytesIO(bytes(100_000))),
        "data": lambda: Response({"done": True}),
        "fail": lambda: 1 / 0,
    }

    def view(_: Any, kind: str) -> Any:
        if kind == "missing":
            raise http.Http404
        return responses[kind]()

    async def async_view(request: Any, kind: str) -> Any:
        return view(request, kind)

    urlpatterns.append(path("view/<kind>", limit.django(async_view if is_asgi else view)))
    urlpatterns.append(path("api/<kind>", api_view(["GET"])(throttle_classes([limit.drf])(view))))
    return app


def django_asgi() -> Any:
    return django(is_asgi=True, has_middleware=True)


def django_asgi_without_middleware() -> Any:
    return django(is_asgi=True, has_middleware=False)
