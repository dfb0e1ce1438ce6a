"""One service in each framework, with two places. `/stream` runs until `/break`, and `/work` runs until `/finish`."""

import asyncio
import gc
import os
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

from ratelimit import Concurrency
from ratelimit.web import RateLimit, RateLimitMiddleware

# Neither the garbage collector nor an expiry may free a place that the middleware has missed.
gc.disable()
jobs = Concurrency(2, name="streams", store=os.environ["LIMITS"], lease_ms=3_600_000)
limit = RateLimit(jobs, key=lambda: "ada", methods=["GET"])
finished, broken = threading.Event(), threading.Event()
urlpatterns: list[Any] = []


def chunks() -> Iterator[bytes]:
    while not broken.is_set():
        yield b"chunk\n"
        time.sleep(0.01)
    raise ZeroDivisionError


async def async_chunks() -> AsyncIterator[bytes]:
    while not broken.is_set():
        yield b"chunk\n"
        await asyncio.sleep(0.01)
    raise ZeroDivisionError


def handle(action: str, plain: Callable[[bytes], Any], stream: Callable[[], Any]) -> Any:
    if action == "work":
        print("working", flush=True)
        finished.wait(60)
    elif action == "finish":
        finished.set()
    elif action == "break":
        broken.set()
    elif action == "fail":
        raise ZeroDivisionError
    return stream() if action == "stream" else plain(b"%d" % jobs.in_flight("ada"))


def fastapi() -> Any:
    from fastapi import FastAPI
    from fastapi.responses import Response, StreamingResponse

    app = FastAPI()
    app.add_middleware(RateLimitMiddleware)

    @app.api_route("/{action}", methods=["GET", "POST"], dependencies=[limit.fastapi()])
    def view(action: str) -> Any:
        return handle(action, Response, lambda: StreamingResponse(async_chunks()))

    return app


def flask(decorate: Any = limit.flask) -> Any:
    from flask import Flask, Response

    app, view = Flask(__name__), decorate(lambda action: handle(action, Response, lambda: Response(chunks())))
    app.add_url_rule("/<action>", "view", view, methods=["GET", "POST"])
    return app


def wsgi() -> Any:
    return limit.wsgi(flask(lambda view: view))


def django(is_asgi: bool = False) -> Any:
    from django.conf import settings
    from django.core.asgi import get_asgi_application
    from django.core.wsgi import get_wsgi_application
    from django.http import HttpResponse, StreamingHttpResponse
    from django.urls import path

    def view(_: Any, action: str) -> Any:
        return handle(action, HttpResponse, lambda: StreamingHttpResponse(async_chunks() if is_asgi else chunks()))

    site_wide = {"MIDDLEWARE": ["ratelimit.web.django.RateLimitMiddleware"], "RATELIMIT": limit} if is_asgi else {}
    settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test", **site_wide)
    urlpatterns.append(path("<action>", view if is_asgi else limit.django(view)))
    return get_asgi_application() if is_asgi else get_wsgi_application()


def django_asgi() -> Any:
    return django(is_asgi=True)
