"""CPU time of a whole request to a minimal application: with our middleware, and with another or none.

The applications are called without a server.
"""

import asyncio
import io
import time
from typing import Any

import flask_limiter
import flask_limiter.util
import slowapi
import slowapi.util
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
HEADERS = {
    "host": "example.com",
    "user-agent": "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
    "accept": "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8",
    "accept-language": "en-US,en;q=0.5",
    "accept-encoding": "gzip, deflate, br",
    "cookie": "session=0123456789abcdef",
}


def asgi(app: Any, is_limited: bool = True) -> Side:
    """Asks an ASGI application."""
    seen: list[Any] = []

    async def receive() -> Any:
        return {"type": "http.request", "body": b"", "more_body": False}

    async def send(message: Any) -> None:
        seen.append(message)

    async def ask() -> float:
        headers = [(name.encode(), value.encode()) for name, value in HEADERS.items()]
        common = {"type": "http", "asgi": {"version": "3.0"}, "http_version": "1.1", "method": "GET", "scheme": "http"}
        common |= {"path": "/", "raw_path": b"/", "root_path": "", "query_string": b"", "server": ("127.0.0.1", 80)}
        scopes = [{**common, "headers": headers, "client": (f"192.0.2.{n % 250}", 4711)} for n in range(REQUESTS)]
        seen.clear()
        start = time.thread_time()
        for scope in scopes:
            await app(scope, receive, send)
        spent = time.thread_time() - start
        check(seen[0]["status"], dict(seen[0]["headers"]), b"ratelimit", is_limited)
        return spent / REQUESTS

    return lambda: asyncio.run(ask())


def wsgi(app: Any) -> Side:
    """Asks a WSGI application."""

    def ask() -> float:
        common = {"REQUEST_METHOD": "GET", "PATH_INFO": "/", "SERVER_NAME": "localhost", "SERVER_PORT": "80"}
        common |= {"HTTP_" + name.upper().replace("-", "_"): value for name, value in HEADERS.items()}
        started: list[Any] = []
        body = {"wsgi.url_scheme": "http", "wsgi.input": io.BytesIO()}
        environs = [{**common, **body, "REMOTE_ADDR": f"192.0.2.{n % 250}"} for n in range(REQUESTS)]
        start = time.thread_time()
        for environ in environs:
            for _ in app(environ, lambda *given: started.append(given)):
                pass
        spent = time.thread_time() - start
        headers = {name.lower(): value for name, value in started[0][1]}
        check(int(started[0][0][:3]), headers, "ratelimit", True)
        return spent / REQUESTS

    return ask


def check(status: int, headers: dict[Any, Any], name: Any, is_limited: bool) -> None:
    """Fails if something else was measured than is said."""
    limits = [header for header in headers if name in header]
    if status != 200 or bool(limits) != is_limited:
        raise SystemExit(f"an application answered {status} with {headers}")


def starlette_app() -> Starlette:
    async def hello(_: Request) -> Response:
        return PlainTextResponse("hello")

    return Starlette(routes=[Route("/", hello)])


def starlette_sides() -> tuple[Side, Side]:
    """Uses the README's middleware, with a limit that is not reached."""
    ours = starlette_app()
    ours.add_middleware(
        RateLimitMiddleware, limit="sliding 100000/minute", name="api", store="memory://", on_store_error="local"
    )
    return asgi(ours), asgi(starlette_app(), False)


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
    return asgi(ours), asgi(theirs)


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
    return wsgi(ours), wsgi(theirs)


if __name__ == "__main__":
    compare("Starlette", "no limit", TURNS, starlette_sides)
    compare("FastAPI", "slowapi", TURNS, fastapi_sides)
    compare("Flask", "Flask-Limiter", TURNS, flask_sides)
