"""Wraps an application, so that a handler can wait until its client leaves or it is cancelled."""

import asyncio
from collections.abc import Iterator
from contextlib import closing, suppress
from typing import Any

CLIENT_LEAVES = ("disconnect", "abort")


def around_wsgi(app: Any) -> Any:
    def reporting(environ: Any, start: Any) -> Iterator[bytes]:
        try:
            with closing(app(environ, start)) as body:
                yield from body
        finally:
            print("request ended", flush=True)

    return lambda environ, start: (reporting if environ.get("HTTP_X_END") in CLIENT_LEAVES else app)(environ, start)


def wait_in_thread(environ: Any) -> None:
    if environ["HTTP_X_END"] == "disconnect":
        print("handler waits", flush=True)
    if environ["HTTP_X_END"] in CLIENT_LEAVES:
        with suppress(ConnectionError):
            environ["werkzeug.socket"].recv(1)


def around_asgi(app: Any) -> Any:
    async def cancelling(scope: Any, receive: Any, send: Any) -> None:
        task = scope["task"] = asyncio.create_task(app(scope, receive, send))
        try:
            await task
        except asyncio.CancelledError:
            await send({"type": "http.response.start", "status": 504})
            await send({"type": "http.response.body"})

    async def reporting(scope: Any, receive: Any, send: Any) -> None:
        unread = [await receive()]
        disconnect = scope["disconnect"] = asyncio.create_task(receive())

        async def replay() -> Any:
            return unread.pop() if unread else await asyncio.shield(disconnect)

        try:
            await app(scope, replay, send)
        finally:
            print("request ended", flush=True)

    async def wrapped(scope: Any, receive: Any, send: Any) -> None:
        end = dict(scope.get("headers", ())).get(b"x-end", b"").decode()
        await (cancelling if end == "cancel" else reporting if end in CLIENT_LEAVES else app)(scope, receive, send)

    return wrapped


async def wait_in_task(scope: Any, end: str, cancels_on_disconnect: bool) -> None:
    if end == "disconnect":
        print("handler waits", flush=True)
    if end == "cancel":
        scope["task"].cancel()
        await asyncio.Future()
    elif end in CLIENT_LEAVES:
        await (asyncio.Future() if cancels_on_disconnect else asyncio.shield(scope["disconnect"]))
