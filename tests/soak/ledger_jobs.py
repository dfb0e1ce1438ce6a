"""Runs random jobs in a worker, and enters their true cost in a ledger."""

import asyncio
import random
import time
from dataclasses import dataclass

import ratelimit
from ledger_clients import Reply, Worker
from ledger_limits import LIMITS, MAX_COST

JOBS_PER_SECOND = 50


@dataclass(frozen=True)
class Job:
    """An allowed job. Its `start` has taken the estimate, and its `end` has settled or refunded it."""

    limit: int
    key: str
    estimate: int
    cost: int
    start: Reply
    end: Reply


class Jobs:
    def __init__(self, worker: Worker) -> None:
        self.worker = worker
        self.ledgers = [ratelimit.Limiter(limit.policy) for limit in LIMITS]
        self.finished: list[Job] = []
        self.denials = 0
        self.max_lag_s = 0.0

    async def run(self, dice: random.Random, seconds: int) -> None:
        """Starts jobs at a steady rate. If each waited for another, few would start before an outage is noticed."""
        tasks, began_s = [], time.time()
        for number in range(seconds * JOBS_PER_SECOND):
            # Even an empty sleep takes a turn of the event loop, so a busy machine would never catch up.
            if (pause_s := began_s + number / JOBS_PER_SECOND - time.time()) > 0:
                await asyncio.sleep(pause_s)
            self.max_lag_s = max(self.max_lag_s, -pause_s)
            limit = dice.randrange(len(LIMITS))
            key = str(dice.randrange(LIMITS[limit].key_count))
            verb, estimate = dice.choice(["check", "check", "charge"]), dice.randint(5, 60)
            cost, length_s = dice.choice([0, dice.randint(1, MAX_COST), estimate]), min(4, dice.expovariate(1.5))
            tasks.append(asyncio.create_task(self.run_job(verb, limit, key, estimate, cost, length_s)))
        await asyncio.gather(*tasks)

    async def run_job(self, verb: str, limit: int, key: str, estimate: int, cost: int, length_s: float) -> None:
        ledger = self.ledgers[limit]
        if any(usage.remaining < usage.limit / 4 + estimate for usage in ledger.usage(key)):
            return
        entry = ledger.charge(key, estimate)
        start = await self.worker.call(verb, limit, key, estimate)
        if not start.allowed:
            self.denials += 1
            ledger.refund(key, entry)
            return
        await asyncio.sleep(length_s)
        ledger.settle(key, entry, cost)
        end = await self.worker.call("settle" if cost else "refund", limit, key, cost, start.number)
        self.finished.append(Job(limit, key, estimate, cost, start, end))

    def read_usage(self, limit: int, url: str) -> dict[str, tuple[int, int]]:
        """Returns the permits of each key in the store and in the ledger, by the limit's longest policy."""
        reader = ratelimit.shared(LIMITS[limit].policy, name=f"limit-{limit}", store=url, deadline_ms=60_000)
        keys = {job.key for job in self.finished if job.limit == limit}
        return {key: (reader.usage(key)[-1].used, self.ledgers[limit].usage(key)[-1].used) for key in keys}
