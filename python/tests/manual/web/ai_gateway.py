"""Runs the gateway of the guide to AI APIs on uvicorn and Redis, with a model that follows a script."""

import http.client
import json
from collections.abc import Iterator
from contextlib import closing, contextmanager
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

import manual
import redis_server
from serving import PATIENCE_S, Answer, Server, serve, until

import ratelimit

SECTION = manual.page("docs/guides/ai.md").section("Limit tokens, requests and streams")
COMPLETIONS = manual.ROOT / "examples/streams/completions.py"
# The month must not end during a test, or within a wait that an SDK would retry after.
MONTH = f"month from day {28 if datetime.now(timezone.utc).day < 15 else 10}"

# The words of a prompt are the model's script, and each is a token. Without "open", the script is the page's model.
# Only the word "usage" sends a usage chunk, so other scripts cost their text.
MODEL = """
import asyncio
from contextlib import asynccontextmanager

from fastapi.responses import JSONResponse

page_model = model
resumed = asyncio.Event()


async def pause():
    print("paused", flush=True)
    await resumed.wait()
    resumed.clear()


def chunk_of(text):
    return {"choices": [{"index": 0, "delta": {"role": "assistant", "content": text}, "finish_reason": "stop"}]}


async def play(steps):
    for step in steps:
        if step == "fail":
            raise ConnectionError("the model has failed")
        if step == "pause":
            await pause()
        if step == "word":
            yield chunk_of("word")
        if step == "usage":
            yield {"choices": [], "usage": {"total_tokens": 400}}
        if step == "flood":
            print("flooding", flush=True)
            yield chunk_of("x" * 50_000_000)


@asynccontextmanager
async def model(body):
    before, is_script, after = body["messages"][0]["content"].partition("open")
    if not is_script:
        async with page_model(body) as chunks:
            yield chunks
        return
    async for _ in play(before.split()):
        pass
    try:
        yield play(after.split())
    finally:
        print("model closed", flush=True)


async def resume(request):
    resumed.set()
    return JSONResponse(None)


# A reset from another process would not clear this one's deny cache.
async def reset(request):
    await rate.areset("acme")
    await calls.areset("acme")
    return JSONResponse(None)


# These bypass the application's authentication.
app.add_route("/resume", resume, ["POST"])
app.add_route("/reset", reset, ["POST"])
"""


def body_of(prompt: object, **rest: object) -> dict[str, Any]:
    return {"model": "any", "messages": [{"role": "user", "content": prompt}], "stream": True, **rest}


class Gateway:
    """The page's program, and a second view of its counters."""

    def __init__(self, server: Server, redis: redis_server.Server) -> None:
        self.server = server
        self.rate = ratelimit.shared("sliding 5000/minute", name="tokens", store=redis.url)
        self.quota = ratelimit.shared(f"10000/{MONTH}", name="token-quota", store=redis.url)
        self.calls = ratelimit.shared("sliding 20/minute", name="requests", store=redis.url)
        self.places = ratelimit.Concurrency(2, name="streams", store=redis.url)

    def send(self, body: object, customer: str = "acme") -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection("127.0.0.1", self.server.port, timeout=PATIENCE_S)
        headers = {"authorization": f"Bearer key-of-{customer}", "content-type": "application/json"}
        content = body if isinstance(body, bytes) else json.dumps(body)
        connection.request("POST", "/v1/chat/completions", content, headers)
        return connection

    def ask(self, body: object, customer: str = "acme") -> Answer:
        with closing(self.send(body, customer)) as connection:
            response = connection.getresponse()
            return Answer(response.status, dict(response.getheaders()), response.read())

    @contextmanager
    def paused(self, prompt: str, customer: str = "acme") -> Iterator[http.client.HTTPConnection]:
        """Sends a prompt, and waits for its model to pause. Disconnects at the end."""
        before = self.server.written().count("paused")
        with closing(self.send(body_of(prompt), customer)) as connection:
            until(lambda: self.server.written().count("paused") > before, self.server.written)
            yield connection

    def used(self) -> int:
        return self.quota.usage("acme")[0].used

    def used_this_minute(self) -> int:
        return self.rate.usage("acme")[0].used

    def settled(self) -> int:
        """Returns the count once all requests have ended. A request settles before it releases its place."""
        until(lambda: self.places.in_flight("acme") == 0, self.server.written)
        return self.used()


@contextmanager
def running(redis: redis_server.Server, folder: Path, code: str, completions: str | None = None) -> Iterator[Gateway]:
    """Runs `code` as main.py, beside the example completions.py or its replacement."""
    code = code.replace('/month"', f'/{MONTH}"')
    folder.mkdir(exist_ok=True)
    (folder / COMPLETIONS.name).write_text(completions or COMPLETIONS.read_text())
    (folder / "main.py").write_text(code.replace("redis://localhost:6379", redis.url))
    with serve(["uvicorn", "--port", "PORT", "main:app"], folder=folder) as server:
        yield Gateway(server, redis)
