"""Runs jobs from Python and Node.js through restarts, stalls and failovers, and compares the store with a ledger.

The ledger is an in-memory limiter that gets every write in time. A job starts only while the ledger leaves a quarter of
its limit, so every denial is wrong.
"""

import asyncio
import random
from collections import Counter
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path

from ledger_clients import Client, Worker
from ledger_doubt import Doubt, count_unexplained_calls
from ledger_faults import Crash, PostgresServer, RedisPair, disturb
from ledger_jobs import Jobs
from ledger_limits import LIMITS

TRIALS = {
    "redis-python": Client("redis", "python"),
    "redis-node": Client("redis", "node"),
    "postgres-python": Client("postgres", "python"),
    "postgres-node": Client("postgres", "node"),
    "ioredis": Client("redis", "node", "ioredis"),
    "node-redis": Client("redis", "node", "node-redis"),
    "redis-py": Client("redis", "python", "redis-py"),
    "redis-py-unix": Client("redis", "python", "redis-py", uses_unix_socket=True),
}
COLUMNS = ("jobs", "degraded", "true", "over", "may_over", "under", "may_under", "forgiven", "unexplained", "denied")
# What a bucket regains between the reading of the store and that of the ledger, or while a request is on its way.
BUCKET_TOLERANCE = 10


@dataclass
class Trial:
    client: Client
    server: RedisPair | PostgresServer
    jobs: Jobs
    crashes: list[Crash] = field(default_factory=list)

    @classmethod
    async def start(cls, client: Client, folder: Path, running: ExitStack) -> "Trial":
        folder.mkdir()
        server = RedisPair(running, folder) if client.store == "redis" else PostgresServer(running)
        url = f"unix://{server.socket}" if client.uses_unix_socket and isinstance(server, RedisPair) else server.url
        return cls(client, server, Jobs(await Worker.start(client, url, folder, running)))

    async def run(self, seed: int, seconds: int) -> Counter[str]:
        faults = disturb(self.server, random.Random(seed), seconds)
        self.crashes, _ = await asyncio.gather(faults, self.jobs.run(random.Random(f"{seed} jobs"), seconds))
        await self.jobs.worker.end()
        # At once, before the buckets refill, and in a thread, because other trials may still be running.
        return await asyncio.to_thread(self.compare)

    def compare(self) -> Counter[str]:
        totals = Counter(jobs=len(self.jobs.finished), denied=self.jobs.denials)
        totals.update(degraded=sum(job.start.degraded for job in self.jobs.finished))
        for index, limit in enumerate(LIMITS):
            doubt = Doubt(self.client, self.crashes, [job for job in self.jobs.finished if job.limit == index])
            errors = []
            for key, (stored, true) in self.jobs.read_usage(index, self.server.url).items():
                over, under = max(0, stored - true), max(0, true - stored)
                if limit.is_bucket:
                    # A bucket takes a late charge less its refill, so only an overcharge is wrong.
                    totals.update(forgiven=under)
                    over = max(0, over - BUCKET_TOLERANCE)
                    under = 0
                else:
                    totals.update(may_under=doubt.under[key])
                totals.update(true=true, over=over, under=under, may_over=doubt.over[key])
                errors.append(max(0, over - doubt.over[key], under - doubt.under[key]))
            totals.update(unexplained=count_unexplained_calls(errors, self.crashes))
        return totals


async def run(names: list[str], folder: Path, seed: int, seconds: int) -> bool:
    """Runs trials side by side with the same jobs and faults, prints a table, and returns whether all have passed."""
    with ExitStack() as running:
        # Starting or stopping a server blocks the event loop, so no trial runs meanwhile.
        trials = [await Trial.start(TRIALS[name], folder / name, running) for name in names]
        await asyncio.gather(*(it.jobs.worker.call("ready", limit) for it in trials for limit in range(len(LIMITS))))
        results = await asyncio.gather(*(trial.run(seed, seconds) for trial in trials))
    widths = {column: max(len(column), 6) for column in COLUMNS}
    print(f"{'trial':15}", *(column.rjust(width) for column, width in widths.items()))
    broken = []
    for name, totals in zip(names, results, strict=True):
        print(f"{name:15}", *(str(totals[column]).rjust(width) for column, width in widths.items()))
        if totals["unexplained"]:
            broken.append(f"{name}: {totals['unexplained']} or more calls were billed wrongly without being in doubt")
        if totals["denied"]:
            broken.append(f"{name}: {totals['denied']} jobs were denied below their limit")
        if not totals["degraded"]:
            broken.append(f"{name}: no job has met a fault")
    if (lag_s := max(trial.jobs.max_lag_s for trial in trials)) > 1:
        print(f"  The machine was busy: jobs started up to {lag_s:.0f} s late and in bursts, which can cause denials")
    for text in broken:
        print(f"  BROKEN {text}")
    return not broken
