"""Calls an ASGI or WSGI application without a server, and measures its CPU time."""

import io
import time
from collections.abc import Callable
from typing import Any, NamedTuple

HEADERS = {
    "host": "example.com",
    "user-agent": "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
    "accept": "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8",
    "accept-language": "en-US,en;q=0.5",
    "accept-encoding": "gzip, deflate, br",
    "cookie": "session=0123456789abcdef",
}


class Reply(NamedTuple):
    status: int
    has_limit_headers: bool


# Each is a path and the client's address.
Requests = list[tuple[str, str]]
# Returns the CPU seconds for all requests, and their replies.
Client = Callable[[Requests], tuple[float, list[Reply]]]


def asgi(app: Any) -> Client:
    # A WSGI application has not loaded it, so there it counts for a limiter that imports it.
    import asyncio

    async def receive() -> Any:
        return {"type": "http.request", "body": b"", "more_body": False}

    async def call(requests: Requests) -> tuple[float, list[Reply]]:
        messages: list[Any] = []

        async def send(message: Any) -> None:
            messages.append(message)

        headers = [(name.encode(), value.encode()) for name, value in HEADERS.items()]
        common = {"type": "http", "asgi": {"version": "3.0"}, "http_version": "1.1", "method": "GET", "scheme": "http"}
        common |= {"root_path": "", "query_string": b"", "server": ("127.0.0.1", 80), "headers": headers}
        scopes = [
            {**common, "path": path, "raw_path": path.encode(), "client": (address, 4711)} for path, address in requests
        ]
        start = time.thread_time()
        for scope in scopes:
            await app(scope, receive, send)
        spent = time.thread_time() - start
        starts = [message for message in messages if message["type"] == "http.response.start"]
        return spent, [
            Reply(each["status"], any(b"ratelimit" in name for name, _ in each["headers"])) for each in starts
        ]

    return lambda requests: asyncio.run(call(requests))


def wsgi(app: Any) -> Client:
    def call(requests: Requests) -> tuple[float, list[Reply]]:
        common = {"REQUEST_METHOD": "GET", "SERVER_NAME": "localhost", "SERVER_PORT": "80"}
        common |= {"HTTP_" + name.upper().replace("-", "_"): value for name, value in HEADERS.items()}
        starts: list[Any] = []
        body = {"wsgi.url_scheme": "http", "wsgi.input": io.BytesIO()}
        environs = [{**common, **body, "PATH_INFO": path, "REMOTE_ADDR": address} for path, address in requests]
        start = time.thread_time()
        for environ in environs:
            for _ in app(environ, lambda *given: starts.append(given)):
                pass
        spent = time.thread_time() - start
        return spent, [
            Reply(int(status[:3]), any("ratelimit" in name.lower() for name, _ in headers))
            for status, headers, *_ in starts
        ]

    return call


def measure(client: Client, requests: Requests, expected: Reply) -> float:
    """Returns the CPU seconds per request. Fails if any request gets another reply than is expected."""
    spent, replies = client(requests)
    if replies != [expected] * len(requests):
        raise SystemExit(f"the replies to requests such as {requests[0]} are {set(replies)}, must be {expected}")
    return spent / len(requests)
