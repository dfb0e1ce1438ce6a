"""A service whose workers share a limit, for ASGI and for WSGI servers."""

import logging
import os

from fastapi import FastAPI
from flask import Flask

from ratelimit import Limiter, shared
from ratelimit.web import RateLimit, RateLimitMiddleware, by_header

logging.basicConfig()

LIMIT, PLACE = "sliding 5/minute", os.environ["LIMITS"]
logins = (
    shared(LIMIT, name="login", store=PLACE) if PLACE.startswith("redis:") else Limiter(LIMIT, name="login", path=PLACE)
)

asgi = FastAPI()
asgi.add_middleware(
    RateLimitMiddleware, limit=logins, key=by_header("x-client"), skip=lambda request: request.url.path == "/ready"
)
wsgi = Flask(__name__)


@asgi.get("/ready")
@wsgi.get("/ready")
def ready() -> str:
    return "ready"


@asgi.get("/login")
def log_in() -> int:
    return os.getpid()


@wsgi.get("/login")
@RateLimit(logins, key=by_header("x-client")).flask
def log_in_by_flask() -> str:
    return str(os.getpid())
