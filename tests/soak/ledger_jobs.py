"""Runs random jobs in a worker, and enters their true cost in a ledger."""

import asyncio
import random
import time
from collections import Counter

import ratelimit
from ledger_clients import Worker
from ledger_limits import BUCKET_TOLERANCE, LIMITS, MAX_COST


class Jobs:
    def __init__(self, worker: Worker) -> None:
        self.worker = worker
        self.ledgers = [ratelimit.Limiter(limit) for limit in LIMITS]
        self.keys: set[tuple[int, str]] = set()
        self.counts: Counter[str] = Counter()

    async def run_client(self, name: int, dice: random.Random, until: float) -> None:
        endings = []
        while time.time() < until:
            await asyncio.sleep(0.02)
            limit, key = dice.randrange(len(LIMITS)), f"{name}-{dice.randrange(3)}"
            verb, cost = dice.choice(["check", "check", "charge"]), dice.randint(5, 60)
            true_cost, seconds = dice.choice([None, dice.randint(1, MAX_COST), cost]), min(4, dice.expovariate(1.5))
            if any(usage.remaining < usage.limit / 4 + cost for usage in self.ledgers[limit].usage(key)):
                continue
            reply = await self.worker.call(verb, limit, key, cost)
            self.keys.add((limit, key))
            self.counts.update(jobs=1, degraded=reply["degraded"], denied=not reply["allowed"])
            if reply["allowed"]:
                entry = self.ledgers[limit].charge(key, cost)
                endings.append(asyncio.create_task(self.end(limit, key, reply["number"], entry, true_cost, seconds)))
        await asyncio.gather(*endings)

    async def end(
        self, limit: int, key: str, of: int, entry: ratelimit.Decision, cost: int | None, seconds: float
    ) -> None:
        """Settles a job, or refunds it if it has no cost."""
        await asyncio.sleep(seconds)
        self.ledgers[limit].settle(key, entry, cost or 0)
        await self.worker.call("refund" if cost is None else "settle", limit, key, cost or 0, of)

    def compare(self, url: str) -> None:
        readers = [
            ratelimit.shared(it, name=f"limit-{index}", store=url, deadline_ms=60_000)
            for index, it in enumerate(LIMITS)
        ]
        for limit, key in self.keys:
            stored, true = readers[limit].usage(key)[-1].used, self.ledgers[limit].usage(key)[-1].used
            if "bucket" in LIMITS[limit]:
                self.counts.update(
                    true=true, over=max(0, stored - true - BUCKET_TOLERANCE), forgiven=max(0, true - stored)
                )
            else:
                self.counts.update(true=true, over=max(0, stored - true), under=max(0, true - stored))
