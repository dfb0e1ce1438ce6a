"""Serves the routes of the tests with a framework of Python: `serve.py NAME`."""

import logging
import os
import socket
import sys
from collections.abc import Callable
from functools import reduce
from typing import Any

from handler import answer, answer_async, routes, usage
from interruptions import around_asgi, around_wsgi
from outer_header import adding_in_asgi, adding_in_wsgi
from ratelimit.web import RateLimited, RateLimitMiddleware

METHODS = ["GET", "HEAD", "POST", "OPTIONS"]
urlpatterns: list[Any] = []


def decorated(view: Any, decorators: list[Any]) -> Any:
    return reduce(lambda inner, decorator: decorator(inner), reversed(decorators), view)


def starlette(kind: str) -> Any:
    from starlette.applications import Starlette
    from starlette.middleware import Middleware
    from starlette.requests import Request
    from starlette.responses import PlainTextResponse, StreamingResponse
    from starlette.routing import Route, Router

    async def view(request: Request) -> Any:
        return await answer_async(request, PlainTextResponse, StreamingResponse)

    # A router alone has no layer that is known to turn an exception into a 500.
    app: Any = Router() if kind == "bare" else Starlette()
    if kind == "fastapi":
        from fastapi import FastAPI

        app = FastAPI()
        app.add_middleware(RateLimitMiddleware)
    app.routes.append(Route("/usage", lambda request: PlainTextResponse(usage(request))))
    for path, limits in routes(PlainTextResponse):
        if kind == "fastapi":
            app.add_api_route(path, view, methods=METHODS, dependencies=[limit.fastapi() for limit in limits])
        else:
            middleware = [Middleware(RateLimitMiddleware, limit=limit) for limit in limits]
            app.routes.append(Route(path, view, methods=METHODS, middleware=middleware))
    return app


def flask() -> Any:
    from flask import Blueprint, Flask, Response, g, request
    from ratelimit.web.flask import rate_limited

    def view() -> Any:
        # The request itself, because later calls run outside its context.
        response = answer(request._get_current_object(), Response, Response)
        if request.headers.get("x-end") == "late":
            g.late_status = response.status_code
            response.status_code = 200
        elif request.headers.get("x-end") == "masked":
            g.late_status = 200
        return response

    def set_late_status(response: Response) -> Response:
        response.status_code = g.get("late_status", response.status_code)
        return response

    app = Flask(__name__)
    app.after_request(set_late_status)
    app.register_error_handler(RateLimited, rate_limited)
    app.get("/usage")(lambda: usage(request))
    for path, limits in routes(lambda *response: response, lambda limit: limit.flask):
        group = Blueprint(path, __name__)
        if len(limits) > 1:
            limits[0].init_app(group)
        group.route(path, methods=METHODS)(decorated(view, [limit.flask for limit in limits[1:] or limits]))
        app.register_blueprint(group)
    return app


def django(kind: str) -> Any:
    from django.conf import settings
    from django.core.asgi import get_asgi_application
    from django.core.wsgi import get_wsgi_application
    from django.http import HttpResponse, StreamingHttpResponse
    from django.urls import path

    settings.configure(
        ALLOWED_HOSTS=["*"],
        SECRET_KEY=os.urandom(16).hex(),
        ROOT_URLCONF=__name__,
        MIDDLEWARE=["ratelimit.web.django.RateLimitMiddleware"],
        REST_FRAMEWORK={"UNAUTHENTICATED_USER": None, "DEFAULT_AUTHENTICATION_CLASSES": []},
    )
    app = get_asgi_application() if kind == "asgi" else get_wsgi_application()

    def respond(body: str, status: int = 200, headers: dict[str, str] | None = None) -> Any:
        return HttpResponse(body, status=status, headers=headers, content_type="text/plain")

    def stream(parts: Any, status: int) -> Any:
        return StreamingHttpResponse(parts, status=status)

    def view(request: Any) -> Any:
        return answer(request, respond, stream)

    async def async_view(request: Any) -> Any:
        return await answer_async(request, respond, stream, is_django=True)

    urlpatterns.append(path("usage", lambda request: respond(usage(request))))
    for route, limits in routes(respond, lambda limit: limit.django, HttpResponse):
        if kind == "drf":
            from rest_framework.decorators import api_view, throttle_classes

            limited = decorated(view, [api_view(METHODS), throttle_classes([limit.drf for limit in limits])])
        else:
            limited = decorated(async_view if kind == "asgi" else view, [limit.django for limit in limits])
        urlpatterns.append(path(route.removeprefix("/"), limited))
    return app


def run_asgi(app: Any, listener: socket.socket) -> None:
    import uvicorn

    wrapped = adding_in_asgi(around_asgi(app))
    uvicorn.Server(uvicorn.Config(wrapped, proxy_headers=False, log_level="warning")).run([listener])


def run_wsgi(app: Any, listener: socket.socket) -> None:
    from werkzeug.serving import make_server

    make_server("127.0.0.1", 0, adding_in_wsgi(around_wsgi(app)), threaded=True, fd=listener.fileno()).serve_forever()


SERVERS: dict[str, tuple[Callable[[], Any], Callable[[Any, socket.socket], None]]] = {
    "starlette": (lambda: starlette("application"), run_asgi),
    "fastapi": (lambda: starlette("fastapi"), run_asgi),
    "asgi": (lambda: starlette("bare"), run_asgi),
    "flask": (flask, run_wsgi),
    "django-wsgi": (lambda: django("wsgi"), run_wsgi),
    "django-asgi": (lambda: django("asgi"), run_asgi),
    "drf": (lambda: django("drf"), run_wsgi),
}


def main() -> None:
    logger = logging.getLogger("ratelimit")
    logger.setLevel(logging.INFO)
    logger.addHandler(logging.StreamHandler())
    make, run = SERVERS[sys.argv[1]]
    app = make()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        print(f"listening on {listener.getsockname()[1]}", flush=True)
        run(app, listener)


if __name__ == "__main__":
    main()
