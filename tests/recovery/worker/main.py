"""The worker for the Python package. ../workers.py describes its input and output."""

import asyncio
import json
import logging
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import ratelimit

SETTINGS = json.loads(sys.argv[1])
# The default depends on the number of CPUs.
THREADS = 8


def open_limiter(store: Any) -> ratelimit.SharedLimiter | ratelimit.Concurrency:
    """No key reaches these limits."""
    options = {"name": "recovery", "store": store, "on_store_error": SETTINGS["on_store_error"]}
    if SETTINGS["job_ms"] is None:
        return ratelimit.shared("1000000/hour", **options)
    if "lease_ms" in SETTINGS:
        options["lease_ms"] = SETTINGS["lease_ms"]
    return ratelimit.Concurrency(1000, **options)


async def call(limiter: ratelimit.SharedLimiter | ratelimit.Concurrency, store: Any, tag: str, key: str) -> None:
    started_ms = round(time.time() * 1000)

    def report(decision: ratelimit.Decision) -> None:
        decided_by: str = decision.decided_by
        # Members that lose the leader elect another, which bypasses the bottleneck and has separate counters.
        if (
            decided_by == "store"
            and isinstance(store, ratelimit.Cluster)
            and store.status().leader != SETTINGS["peers"][0]
        ):
            decided_by = "split"
        print(f"{tag} {started_ms} {decided_by} {json.dumps(decision.allowed)}", flush=True)

    if not isinstance(limiter, ratelimit.Concurrency):
        estimate = await limiter.acheck(key, cost=10 if SETTINGS["settles"] else 1)
        report(estimate)
        if SETTINGS["settles"] and estimate.allowed:
            await limiter.asettle(key, estimate, 1)
        return
    try:
        async with limiter.hold(key) as decision:
            report(decision)
            await asyncio.sleep(SETTINGS["job_ms"] / 1000)
    except ratelimit.RateLimited as denial:
        report(denial.decision)


async def main() -> None:
    logging.getLogger("ratelimit").addHandler(logging.NullHandler())
    loop = asyncio.get_running_loop()
    loop.set_default_executor(ThreadPoolExecutor(THREADS))
    if SETTINGS["store"] == "cluster":
        store = ratelimit.Cluster.join(SETTINGS["peers"], listen=SETTINGS["listen"], announce=SETTINGS["announce"])
    elif SETTINGS["store"] in ("redis", "postgres", "postgres_far"):
        store = SETTINGS["url"]
    else:
        # Importing redis-py would triple the start time of the other workers.
        from clients import open_store

        store = await open_store(SETTINGS["store"], SETTINGS["url"])
    limiter = open_limiter(store)
    await limiter.aready(timeout=60)

    lines = asyncio.StreamReader()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    print("ready", flush=True)
    calls = set()
    async for line in lines:
        task = asyncio.create_task(call(limiter, store, *line.decode().split()))
        calls.add(task)
        task.add_done_callback(calls.discard)
    # A normal exit would wait for a store that may still be overloaded.
    os._exit(0)


asyncio.run(main())
