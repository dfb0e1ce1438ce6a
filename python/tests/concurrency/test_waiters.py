"""When waiters poll a shared store."""

import asyncio
import time
from pathlib import Path

import pytest
from conftest import Redis
from lease_stores import HOUR_MS, create

from ratelimit import Concurrency
from ratelimit._waiting.tasks import TaskWaiter


def test_a_place_that_this_process_releases_goes_to_its_waiter_after_the_yield(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    jobs, sleeps, sleep = create(1, tmp_path.as_uri()), [], TaskWaiter.sleep

    async def record(waiter: TaskWaiter, seconds: float) -> None:
        sleeps.append(seconds)
        await sleep(waiter, seconds)

    async def wait() -> None:
        async with jobs.hold("api", timeout=None):
            pass

    async def hand_over() -> None:
        began_s = time.monotonic()
        async with jobs.hold("api"):
            waiter = asyncio.create_task(wait())
            await asyncio.sleep(0.01)
            sleeps.clear()
        held_s = time.monotonic() - began_s
        await waiter
        # These are the sleeps that the waiter has asked for, which a busy machine does not prolong.
        assert max(sleeps, default=0) <= held_s / 10 + 0.002

    monkeypatch.setattr(TaskWaiter, "sleep", record)
    for _ in range(20):
        asyncio.run(hand_over())


@pytest.mark.slow
def test_a_call_that_has_waited_for_long_is_as_likely_to_get_a_place_as_a_newcomer(redis: Redis) -> None:
    holder, keys, winners = create(1, redis.url, lease_ms=HOUR_MS), range(100), {}
    # Limits with different URLs have separate queues, like those of two processes.
    older, newer = (
        Concurrency(1, name=holder.name, store=url, lease_ms=HOUR_MS, deadline_ms=30_000)
        for url in (redis.url, redis.url.replace("127.0.0.1", "localhost"))
    )

    async def wait(jobs: Concurrency, key: int) -> None:
        async with jobs.hold(key, timeout=None):
            winners.setdefault(key, jobs)

    async def main() -> None:
        holds = [holder.hold(key) for key in keys]
        await asyncio.gather(*(hold.__aenter__() for hold in holds))
        waiters = []
        for jobs, seconds in (older, 8), (newer, 0.5):
            waiters += [asyncio.create_task(wait(jobs, key)) for key in keys]
            await asyncio.sleep(seconds)
        await asyncio.gather(*(hold.__aexit__() for hold in holds), *waiters)

    asyncio.run(main())
    # A fair coin leaves this range in fewer than one of a million runs.
    assert 25 <= list(winners.values()).count(older) <= 75
