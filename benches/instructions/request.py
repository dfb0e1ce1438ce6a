"""A request to Starlette, without a server: `request.py CALLS`. compare.py has the rules of a workload."""

import asyncio
import gc
import os
import sys
from itertools import cycle, islice

from ratelimit.web import RateLimitMiddleware
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import PlainTextResponse
from starlette.routing import Route
from starlette.types import Message

SCOPE = {
    "type": "http",
    "asgi": {"version": "3.0"},
    "http_version": "1.1",
    "method": "GET",
    "scheme": "http",
    "path": "/",
    "raw_path": b"/",
    "root_path": "",
    "query_string": b"",
    "server": ("127.0.0.1", 80),
    "headers": [
        (b"host", b"example.com"),
        (b"user-agent", b"Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"),
        (b"accept", b"text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"),
        (b"accept-language", b"en-US,en;q=0.5"),
        (b"accept-encoding", b"gzip, deflate, br"),
        (b"cookie", b"session=0123456789abcdef"),
    ],
}


async def hello(_: Request) -> PlainTextResponse:
    return PlainTextResponse("hello")


async def receive() -> Message:
    return {"type": "http.request", "body": b"", "more_body": False}


async def send(message: Message) -> None:
    if message["type"] == "http.response.start":
        assert message["status"] == 200
        assert b"ratelimit" in dict(message["headers"])


async def main(calls: int) -> None:
    app = Starlette(routes=[Route("/", hello)])
    app.add_middleware(RateLimitMiddleware, limit="sliding 100000/day", name="api", store="memory://")
    scopes = [{**SCOPE, "client": (f"192.0.2.{number}", 4711)} for number in range(250)]
    # Otherwise the number of imported objects would decide when a full collection runs, and what it costs.
    gc.freeze()
    for _ in range(2):
        for scope in islice(cycle(scopes), calls):
            await app(scope.copy(), receive, send)
        os.getppid()


if __name__ == "__main__":
    asyncio.run(main(int(sys.argv[1])))
