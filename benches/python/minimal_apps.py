"""Applications with one route. Each imports its framework and its limiter only when it is created.

The side is "ours" or "peer", with a limit for each client and day, or a baseline: "no limit" has no middleware, and
"bare 429" has one that denies every request as cheaply as it can.
"""

from typing import TYPE_CHECKING, Any

from clients import Client, asgi, wsgi

if TYPE_CHECKING:
    from fastapi import FastAPI
    from flask import Flask

DENIAL = b"Too Many Requests"


def fastapi_app() -> "FastAPI":
    from fastapi import FastAPI

    app = FastAPI()

    @app.get("/")
    async def answer() -> str:
        return "hello"

    return app


def flask_app() -> "Flask":
    from flask import Flask

    app = Flask("app")
    app.add_url_rule("/", "answer", lambda: "hello")
    return app


async def deny(_scope: Any, _receive: Any, send: Any) -> None:
    await send({"type": "http.response.start", "status": 429, "headers": []})
    await send({"type": "http.response.body", "body": DENIAL})


def in_fastapi(side: str, limit: int) -> Client:
    app = fastapi_app()
    if side == "ours":
        from ratelimit.web import RateLimitMiddleware

        app.add_middleware(RateLimitMiddleware, limit=f"fixed {limit}/day")
    elif side == "peer":
        from slowapi import Limiter
        from slowapi.middleware import SlowAPIASGIMiddleware
        from slowapi.util import get_remote_address

        app.state.limiter = Limiter(get_remote_address, [f"{limit}/day"], headers_enabled=True)
        # It logs a warning for each denial.
        app.state.limiter.logger.disabled = True
        app.add_middleware(SlowAPIASGIMiddleware)
    elif side == "bare 429":
        app.add_middleware(lambda _: deny)
    return asgi(app)


def in_flask(side: str, limit: int) -> Client:
    app = flask_app()
    if side == "ours":
        from ratelimit.web import RateLimit

        RateLimit(f"fixed {limit}/day").init_app(app)
    elif side == "peer":
        from flask_limiter import Limiter
        from flask_limiter.util import get_remote_address

        limits = [f"{limit}/day"]
        Limiter(get_remote_address, app=app, default_limits=limits, storage_uri="memory://", headers_enabled=True)
    elif side == "bare 429":
        app.before_request(lambda: (DENIAL, 429))
    return wsgi(app)


FRAMEWORKS = {"FastAPI": in_fastapi, "Flask": in_flask}
PEERS = {"FastAPI": "slowapi", "Flask": "Flask-Limiter"}
