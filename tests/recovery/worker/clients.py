"""The stores that an application builds from its own client. Redis stands in for its database."""

import asyncio
from collections import deque
from typing import Any
from urllib.parse import urlsplit

import ratelimit
import redis
import redis.asyncio

COMPARE_AND_SWAP = """
if (redis.call('GET', KEYS[1]) or '') ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], ARGV[2])
return 1"""


class PipelinedCounter:
    """A client without a connection pool, so that only the limiter bounds the commands in flight."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._writer = writer
        self._replies: deque[asyncio.Future[int]] = deque()
        self._reading = asyncio.create_task(self._read(reader))

    async def increment(self, key: str, window: int, expires_at_ms: int) -> int:
        reply: asyncio.Future[int] = asyncio.Future()
        self._replies.append(reply)
        self._writer.write(f"*2\r\n$4\r\nINCR\r\n${len(key)}\r\n{key}\r\n".encode())
        return await reply

    async def _read(self, reader: asyncio.StreamReader) -> None:
        async for line in reader:
            reply = self._replies.popleft()
            if not reply.cancelled():
                reply.set_result(int(line[1:]))


def swap_store(url: str) -> ratelimit.SwapStore:
    client: Any = redis.asyncio.Redis.from_url(url, decode_responses=True)

    async def load(key: str) -> Any:
        return await client.get(key)

    async def swap(key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
        return bool(await client.eval(COMPARE_AND_SWAP, 1, key, old or "", new))

    return ratelimit.swap_store(load, swap)


async def open_store(name: str, url: str) -> Any:
    if name == "redis_py":
        return ratelimit.redis_through(redis.asyncio.Redis.from_url(url).execute_command)
    if name == "increment":
        reader, writer = await asyncio.open_connection("127.0.0.1", urlsplit(url).port)
        return PipelinedCounter(reader, writer).increment
    if name == "threads":
        client = redis.Redis.from_url(url)
        return lambda key, window, expires_at_ms: client.incr(key)
    if name == "swap":
        return swap_store(url)
    raise ValueError(f"unknown store: {name}")
