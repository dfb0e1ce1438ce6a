"""When waiters poll a shared store. The tests read the sleeps that a waiter asks for, which no load prolongs."""

import asyncio
import sys
import time
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import pytest
from lease_stores import create

from ratelimit import Concurrency
from ratelimit._waiting.tasks import TaskWaiter

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="NOT RUN: the file store needs Linux")


class Sleep(NamedTuple):
    asked_s: float
    began_s: float
    ended_s: float


@pytest.fixture
def sleeps(monkeypatch: pytest.MonkeyPatch) -> list[Sleep]:
    recorded, sleep = [], TaskWaiter.sleep

    async def record(waiter: TaskWaiter, seconds: float) -> None:
        began_s = time.monotonic()
        await sleep(waiter, seconds)
        recorded.append(Sleep(seconds, began_s, time.monotonic()))

    monkeypatch.setattr(TaskWaiter, "sleep", record)
    return recorded


@pytest.fixture
def jobs(tmp_path: Path) -> Concurrency:
    """The file store replies at once, so each sleep is a pause between two polls."""
    return create(1, tmp_path.as_uri())


async def keep_waiter_for(seconds: float, jobs: Concurrency) -> float:
    """Holds the place while another task waits for it. Returns the time of the release, once that task has ended."""

    async def wait() -> None:
        async with jobs.hold("api", timeout=None):
            pass

    async with jobs.hold("api"):
        waiter = asyncio.create_task(wait())
        await asyncio.sleep(seconds)
    released_s = time.monotonic()
    await waiter
    return released_s


def test_after_its_own_release_a_process_polls_as_soon_as_the_yield_is_over(
    jobs: Concurrency, sleeps: list[Sleep]
) -> None:
    for _ in range(20):
        began_s = time.monotonic()
        released_s = asyncio.run(keep_waiter_for(0.01, jobs))
        pauses = [sleep.asked_s for sleep in sleeps if sleep.began_s > released_s]
        assert max(pauses, default=0) <= (released_s - began_s) / 10 + 0.002
    assert len(sleeps) >= 20


@pytest.mark.slow
def test_a_call_that_has_waited_for_long_polls_as_often_as_a_newcomer(jobs: Concurrency, sleeps: list[Sleep]) -> None:
    released_s = asyncio.run(keep_waiter_for(4, jobs))
    polls = list(pairwise(sleep for sleep in sleeps if sleep.began_s < released_s))
    assert polls
    for before, after in polls:
        poll_s = after.began_s - before.ended_s + 0.001
        assert after.asked_s <= max(0.05, 20 * poll_s)
