"""Concurrency limits and their reservations."""

import asyncio

from ratelimit import Concurrency, Decision, ManualClock, Stats
from ratelimit.web import Limits, RateLimit
from typing_extensions import assert_type


def holds() -> None:
    """Concurrency limits."""
    jobs = Concurrency(3, name="jobs", store="memory://", lease_ms=15_000, on_store_error="local", deadline_ms=1000)
    Concurrency(1, max_identities=10, max_waiters=10, clock=ManualClock()).close()
    jobs.ready(timeout=5)
    with jobs.hold("ada", timeout=5) as decision:
        assert (decision.remaining, jobs.in_flight("ada"), jobs.limit, jobs.name) == (2, 1, 3, "jobs")

    @jobs.hold(lambda user: user)
    async def count(user: str) -> int:
        await jobs.aready(timeout=5)
        async with jobs.with_limit(2).hold(user, timeout=None):
            return await jobs.ain_flight(user)

    assert asyncio.run(count("ada")) == 2
    asyncio.run(jobs.aclear())
    jobs.clear()
    assert_type(jobs.stats(), Stats)
    of_group: Concurrency = Limits(store="memory://").concurrency(2, name="jobs", lease_ms=1000)
    RateLimit(jobs)
    RateLimit(lambda: of_group)


def reservations() -> None:
    """Places that one process reserves and another releases."""
    jobs = Concurrency(1, lease_ms=86_400_000)
    decision: Decision = jobs.reserve("team", id="run-1")
    is_confirmed: bool = jobs.release("team", id="run-1")
    assert (decision.allowed, is_confirmed) == (True, True)

    async def hand_over() -> tuple[Decision, bool]:
        return await jobs.areserve(key="team", id="run-2"), await jobs.arelease(key="team", id="run-2")

    assert all(asyncio.run(hand_over()))


if __name__ == "__main__":
    holds()
    reservations()
