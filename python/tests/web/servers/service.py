"""A FastAPI service for the tests, with limits at every level."""

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Annotated, Any

from fastapi import Depends, FastAPI, HTTPException, Request, WebSocket
from fastapi.responses import FileResponse, PlainTextResponse, StreamingResponse

import ratelimit
from ratelimit.web import RateLimit, RateLimitMiddleware, by, by_header

logging.basicConfig()
started: list[str] = []
disconnected: list[str] = []


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    started.append("yes")
    yield
    print("stopped", flush=True)


app = FastAPI(lifespan=lifespan)
app.add_middleware(
    RateLimitMiddleware,
    limit="100000/day",
    name="site",
    skip=lambda request: request.method == "GET" and request.url.path in ("/ready", "/free"),
)

exact = RateLimit("1000/day", name="exact")
twice = RateLimit("2/day", key=by_header("x-client"), name="twice", skip=lambda request: request.method == "PUT")


async def session(request: Request) -> str | None:
    await asyncio.sleep(0)
    return request.headers.get("x-session")


def broken_key(_: Any) -> str:
    raise LookupError("the application's own error")


async def token(request: Request) -> None:
    if "x-token" not in request.headers:
        raise HTTPException(401, "no token")


@app.get("/ready")
@app.get("/free")
async def ready() -> list[str]:
    return started


@app.get("/exact", dependencies=[exact.fastapi()])
async def count() -> str:
    return "counted"


@app.get("/twice", dependencies=[twice.fastapi()])
@app.head("/twice", dependencies=[twice.fastapi()])
async def ask_twice() -> PlainTextResponse:
    """Returns a response of its own."""
    return PlainTextResponse("hello", headers={"X-Own": "yes"})


@app.get("/later", dependencies=[RateLimit("9/day", name="later").fastapi(), Depends(token)])
async def later(number: int) -> int:
    if number == 0:
        raise HTTPException(404)
    return number


@app.get("/session", dependencies=[RateLimit("1/day", key=by(session), name="session").fastapi()])
async def by_session() -> str:
    return "hello"


@app.get("/broken-key", dependencies=[RateLimit("1/day", key=broken_key).fastapi()])
async def never() -> str:
    return "not reached"


@app.get("/broken")
async def broken() -> str:
    raise LookupError("the handler's own error")


@app.get("/stream")
async def stream() -> StreamingResponse:
    async def parts() -> AsyncIterator[bytes]:
        for number in range(10):
            yield b"%d" % number
            await asyncio.sleep(0)

    return StreamingResponse(parts(), headers={"Content-Length": "10"})


@app.get("/endless")
async def endless() -> StreamingResponse:
    async def parts() -> AsyncIterator[bytes]:
        try:
            while True:
                yield b"x" * 1000
                await asyncio.sleep(0.001)
        finally:
            disconnected.append("yes")

    return StreamingResponse(parts())


@app.get("/disconnected")
async def seen() -> list[str]:
    return disconnected


@app.get("/file")
async def file() -> FileResponse:
    return FileResponse(Path(__file__))


@app.get("/decorated")
@ratelimit.limit("1/day")
async def decorated() -> str:
    return "hello"


@app.get("/older")
@ratelimit.limits(calls=1, period=900)
def older() -> str:
    return "hello"


@app.websocket("/socket")
async def socket(socket: WebSocket, _: Annotated[None, twice.fastapi()]) -> None:
    await socket.accept()
    await socket.send_text("hello")
    await socket.close()
