"""A Flask service for the tests, with limits at every level."""

import logging
import os
from collections.abc import Iterator

from flask import Blueprint, Flask, make_response
from flask.typing import ResponseReturnValue

import ratelimit
from ratelimit.web import RateLimit, by_header

logging.basicConfig()

app = Flask(__name__)
by_client = by_header("x-client")
RateLimit("20/day", key=by_client, name="site").init_app(app)

group = Blueprint("group", __name__, url_prefix="/group")
RateLimit("1/day", key=by_client, name="group").init_app(group)

twice = RateLimit("2/day", key=by_client, name="twice")


@app.get("/ready")
def ready() -> str:
    return "ready"


@app.get("/worker")
def worker() -> str:
    return str(os.getpid())


@app.get("/twice")
@twice.flask
def ask_twice() -> ResponseReturnValue:
    """Returns a response of its own."""
    return make_response("hello", {"X-Own": "yes"})


@app.get("/async")
@RateLimit("1/day", key=by_client, name="async").flask
async def answer_async() -> str:
    return "hello"


@group.get("/one")
def one() -> str:
    return "one"


@app.get("/broken")
def broken() -> str:
    raise LookupError("the view's own error")


@app.get("/stream")
def stream() -> ResponseReturnValue:
    def parts() -> Iterator[bytes]:
        for number in range(10):
            yield b"%d" % number

    return app.response_class(parts(), headers={"Content-Length": "10"})


@app.get("/decorated")
@ratelimit.limit("1/day")
def decorated() -> str:
    return "hello"


app.register_blueprint(group)
