"""Calls from 64 tasks of asyncio: permits of a limit that is far away, and checks in Redis. `tasks.py REDIS_URL`"""

import asyncio
import sys
import time
from collections.abc import Awaitable, Callable

import limits
import ratelimit
from aiolimiter import AsyncLimiter
from limits.aio.storage import RedisStorage
from limits.aio.strategies import FixedWindowRateLimiter

from rounds import Side, compare

TASKS, CALLS = 64, 5_000
LIMIT = "4000000000/hour"
KEYS = [f"user:{number % 1000}" for number in range(CALLS)]
LOOP = asyncio.new_event_loop()


def side(call: Callable[[str], Awaitable[object]]) -> Side:
    async def task(first: int) -> None:
        for key in KEYS[first::TASKS]:
            await call(key)

    async def run() -> float:
        start = time.perf_counter()
        await asyncio.gather(*map(task, range(TASKS)))
        return (time.perf_counter() - start) / CALLS

    return lambda: LOOP.run_until_complete(run())


def permits() -> None:
    ours, theirs = ratelimit.token_bucket(1_000_000, refill_per_second=1_000_000), AsyncLimiter(1_000_000, 1)
    sides = side(lambda _: ours.aconsume("all", timeout=None)), side(lambda _: theirs.acquire())
    compare("`aconsume`, a permit that is free", "aiolimiter", *sides)


def in_redis(url: str) -> None:
    ours = ratelimit.shared(LIMIT, name="bench", store=url)
    ours.ready()
    theirs, limit = FixedWindowRateLimiter(RedisStorage(f"async+{url}", implementation="redispy")), limits.parse(LIMIT)

    async def check(key: str) -> None:
        assert not (await ours.acheck(key)).degraded, "Redis did not decide"

    compare("`acheck` in Redis, 64 at a time", "limits", side(check), side(lambda key: theirs.hit(limit, key)))


if __name__ == "__main__":
    permits()
    in_redis(sys.argv[1])
