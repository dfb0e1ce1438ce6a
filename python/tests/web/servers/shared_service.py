"""A service whose workers share a limit, for ASGI and for WSGI servers."""

import logging
import os
from typing import Any

from deadlines import LONG_MS

from ratelimit import Limiter, shared
from ratelimit.web import RateLimit, RateLimitMiddleware, by_header

logging.basicConfig()

LIMIT, PLACE = "sliding 5/minute", os.environ["LIMITS"]
logins = (
    shared(LIMIT, name="login", store=PLACE)
    if PLACE.startswith("redis:")
    else Limiter(LIMIT, name="login", path=PLACE, deadline_ms=LONG_MS)
)


# Each worker imports only its own framework, because that takes most of the test's time.
def asgi() -> Any:
    from fastapi import FastAPI

    app = FastAPI()
    app.add_middleware(
        RateLimitMiddleware, limit=logins, key=by_header("x-client"), skip=lambda request: request.url.path == "/ready"
    )
    app.get("/ready")(hello)
    app.get("/login")(hello)
    return app


def wsgi() -> Any:
    from flask import Flask

    app = Flask(__name__)
    app.get("/ready", endpoint="ready")(hello)
    app.get("/login")(RateLimit(logins, key=by_header("x-client")).flask(hello))
    return app


def hello() -> str:
    return "hello"
