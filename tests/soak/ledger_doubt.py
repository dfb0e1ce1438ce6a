"""Bounds how far a store may differ from the ledger.

A write is sent late only with proof that the store lacks it, so a key can be wrong only by its calls that have no proof
either way. Only a crash leaves such calls: after a stall the replies arrive, and a demoted server rejects writes.
"""

import math
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass

from ledger_clients import Client, Reply
from ledger_faults import Crash
from ledger_jobs import Job
from ledger_limits import MAX_COST

# How long the limiter goes on handing writes to a client that neither replies nor fails.
SILENCE_S = 0.25


@dataclass(frozen=True)
class Window:
    """The calls of one limit that a crash leaves in doubt: those in flight, and those until the limiter notices it."""

    crash: Crash
    noticed_s: float

    @classmethod
    def after(cls, crash: Crash, client: Client, jobs: list[Job]) -> "Window":
        # The end of a job may need no request, so only a start certainly meets the failure.
        starts = [job.start for job in jobs if job.start.began_s > crash.ended_s]
        noticed_s = min((start.ended_s for start in starts), default=math.inf)
        if client.waits_silently:
            silent_since_s = min((start.began_s for start in starts), default=math.inf)
            noticed_s = min(noticed_s, silent_since_s + SILENCE_S)
        return cls(crash, noticed_s)

    def contains(self, call: Reply) -> bool:
        return call.ended_s >= self.crash.began_s and call.began_s <= self.noticed_s

    def may_have_lost_reply(self, call: Reply) -> bool:
        return call.ended_s >= self.crash.began_s and call.began_s <= self.crash.ended_s


class Doubt:
    """The permits by which each key of one limit may be overcharged, and those by which it may be undercharged."""

    def __init__(self, client: Client, crashes: list[Crash], jobs: list[Job]) -> None:
        self.over: Counter[str] = Counter()
        self.under: Counter[str] = Counter()
        windows = [Window.after(crash, client, jobs) for crash in crashes]
        for job in jobs:
            self.add_unconfirmed(job, windows)
            if client.repeats_commands:
                self.add_repeats(job, windows)

    def add_unconfirmed(self, job: Job, windows: list[Window]) -> None:
        excess, release = max(0, job.cost - job.estimate), max(0, job.estimate - job.cost)
        if job.start.degraded and any(window.contains(job.start) for window in windows):
            # The end of this job charges only the excess and releases nothing, whether or not the estimate has run.
            self.over[job.key] += release
            self.under[job.key] += job.cost - excess
        if any(window.contains(job.end) for window in windows):
            self.over[job.key] += release
            # After a degraded start, the end may carry the whole cost.
            self.under[job.key] += job.cost if job.start.degraded else excess

    def add_repeats(self, job: Job, windows: list[Window]) -> None:
        if any(window.may_have_lost_reply(job.start) for window in windows):
            self.over[job.key] += job.estimate
        if any(window.may_have_lost_reply(job.end) for window in windows):
            self.over[job.key] += job.cost if job.start.degraded else max(0, job.cost - job.estimate)
            self.under[job.key] += max(0, job.estimate - job.cost)


def count_unexplained_calls(errors: Iterable[int], crashes: list[Crash]) -> int:
    """Returns the fewest wrong calls of one limit that would cause its keys' errors beyond `Doubt`.

    A limit resends one call at a time, so each crash excuses one. The test cannot see its key or direction.
    """
    return max(0, sum(math.ceil(error / MAX_COST) for error in errors) - len(crashes))
