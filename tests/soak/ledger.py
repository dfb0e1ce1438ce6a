"""Runs jobs from Python and Node.js through restarts, stalls and failovers, and compares the store with a ledger.

The ledger is an in-memory limiter that gets every write in time. A job starts only while the ledger leaves a quarter of
its limit, so every denial is wrong.
"""

import asyncio
import random
import time
from contextlib import ExitStack
from pathlib import Path

from ledger_clients import Worker
from ledger_faults import PostgresServer, RedisPair, disturb
from ledger_jobs import Jobs
from ledger_limits import CLIENTS, MAX_COST

STORES = ("redis", "postgres")
LANGUAGES = ("python", "node")
# A connection that breaks leaves its requests in doubt: one of each client, as many settlements, and a resend.
MAX_IN_DOUBT = (2 * CLIENTS + 1) * MAX_COST


async def trial(store: str, language: str, folder: Path, seed: int, seconds: int) -> bool:
    """Prints the result for one store and language, and returns whether it is within the bounds."""
    folder.mkdir()
    with ExitStack() as running:
        server = RedisPair(running) if store == "redis" else PostgresServer(running)
        worker = await Worker.start(language, server.url, folder)
        await worker.call("ready", 0, "", 0)
        jobs, until = Jobs(worker), time.time() + seconds
        clients = [jobs.run_client(name, random.Random(f"{seed} {name}"), until) for name in range(CLIENTS)]
        running_jobs = asyncio.gather(*clients)
        faults = await disturb(server, random.Random(seed), until)
        await running_jobs
        # The exit sends what is left.
        await worker.end()
        jobs.compare(server.url)
    counts = jobs.counts
    in_doubt = MAX_IN_DOUBT * (faults["restart"] + faults["failover"])
    has_passed = counts["degraded"] > 0 and counts["denied"] == 0 and counts["over"] + counts["under"] <= in_doubt
    print(f"{store} from {language}: {faults.total()} faults, {counts['jobs']} jobs, {counts['degraded']} degraded")
    print(f"  {counts['true']} true permits, {counts['over']} overcharged, {counts['under']} undercharged,", end=" ")
    print(f"{counts['forgiven']} forgiven by buckets, {counts['denied']} wrong denials")
    if not has_passed:
        print(f"  BROKEN some jobs must be degraded and none denied, and at most {in_doubt} permits can be in doubt")
    return has_passed
