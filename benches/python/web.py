"""CPU time of a whole request to a minimal application: with our middleware, and with another or none.

The applications are called without a server.
"""

import flask_limiter
import flask_limiter.util
import slowapi
import slowapi.util
from clients import Client, Reply, asgi, measure, wsgi
from fastapi import FastAPI, Request, Response
from flask import Flask
from ratelimit.web import RateLimit, RateLimitMiddleware
from slowapi.middleware import SlowAPIASGIMiddleware
from starlette.applications import Starlette
from starlette.responses import PlainTextResponse
from starlette.routing import Route

from rounds import Side, compare

TURNS = 30
REQUESTS = 100
LIMIT = "1000000000/minute"


def side(client: Client, is_limited: bool = True) -> Side:
    requests = [("/", f"192.0.2.{n % 250}") for n in range(REQUESTS)]
    return lambda: measure(client, requests, Reply(200, is_limited))


def starlette_app() -> Starlette:
    async def hello(_: Request) -> Response:
        return PlainTextResponse("hello")

    return Starlette(routes=[Route("/", hello)])


def starlette_sides() -> tuple[Side, Side]:
    """Uses the README's middleware, with a limit that is not reached."""
    ours = starlette_app()
    ours.add_middleware(RateLimitMiddleware, limit="sliding 100000/minute", name="api", store="memory://")
    return side(asgi(ours)), side(asgi(starlette_app()), False)


def fastapi_app() -> FastAPI:
    app = FastAPI()

    @app.get("/")
    async def answer() -> str:
        return "hello"

    return app


def fastapi_sides() -> tuple[Side, Side]:
    ours, theirs = fastapi_app(), fastapi_app()
    ours.add_middleware(RateLimitMiddleware, limit=LIMIT)
    theirs.state.limiter = slowapi.Limiter(slowapi.util.get_remote_address, [LIMIT], headers_enabled=True)
    theirs.add_middleware(SlowAPIASGIMiddleware)
    return side(asgi(ours)), side(asgi(theirs))


def flask_app() -> Flask:
    app = Flask("app")
    app.add_url_rule("/", "answer", lambda: "hello")
    return app


def flask_sides() -> tuple[Side, Side]:
    ours, theirs = flask_app(), flask_app()
    RateLimit(LIMIT).init_app(ours)
    flask_limiter.Limiter(
        flask_limiter.util.get_remote_address,
        app=theirs,
        default_limits=[LIMIT],
        storage_uri="memory://",
        headers_enabled=True,
    )
    return side(wsgi(ours)), side(wsgi(theirs))


if __name__ == "__main__":
    compare("Starlette", "no limit", TURNS, starlette_sides)
    compare("FastAPI", "slowapi", TURNS, fastapi_sides)
    compare("Flask", "Flask-Limiter", TURNS, flask_sides)
