"""Concurrency limits."""

import asyncio

from ratelimit import Concurrency, ManualClock, Stats
from ratelimit.web import Limits, RateLimit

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
stats: Stats = jobs.stats()
of_group: Concurrency = Limits(store="memory://").concurrency(2, name="jobs", lease_ms=1000)
RateLimit(jobs)
RateLimit(lambda: of_group)
