"""Wraps an application, and adds the header in a request's `x-outer` to a response that lacks it."""

from typing import Any


def adding_in_wsgi(app: Any) -> Any:
    def wrapped(environ: Any, start: Any) -> Any:
        name, _, value = environ.get("HTTP_X_OUTER", "").partition(": ")

        def start_with_header(status: str, headers: Any, *error: Any) -> Any:
            return start(status, with_default(headers, name, value), *error)

        return app(environ, start_with_header if name else start)

    return wrapped


def adding_in_asgi(app: Any) -> Any:
    async def wrapped(scope: Any, receive: Any, send: Any) -> None:
        name, _, value = dict(scope.get("headers", ())).get(b"x-outer", b"").partition(b": ")

        async def send_with_header(message: Any) -> None:
            if message["type"] == "http.response.start":
                message = {**message, "headers": with_default(message.get("headers", []), name, value)}
            await send(message)

        await app(scope, receive, send_with_header if name else send)

    return wrapped


def with_default(headers: Any, name: Any, value: Any) -> Any:
    return headers if any(present.lower() == name for present, _ in headers) else [*headers, (name, value)]
