"""Places that one process reserves and another releases."""

import asyncio

from ratelimit import Concurrency, Decision

jobs = Concurrency(1, lease_ms=86_400_000)
decision: Decision = jobs.reserve("team", id="run-1")
is_confirmed: bool = jobs.release("team", id="run-1")
assert (decision.allowed, is_confirmed) == (True, True)


async def hand_over() -> tuple[Decision, bool]:
    return await jobs.areserve(key="team", id="run-2"), await jobs.arelease(key="team", id="run-2")


assert all(asyncio.run(hand_over()))
