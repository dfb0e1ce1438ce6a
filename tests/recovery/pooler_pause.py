"""Jobs that start while PgBouncer is paused must not leave tombstones, which each later job of the key rewrites."""

import asyncio
import subprocess
import time
from contextlib import AsyncExitStack
from pathlib import Path

import postgres
from workers import Worker

NAME = "pgbouncer-pause"
MAX_WAL_BYTES = 10_000
JOBS_IN_PAUSE = 5_000
JOBS_AT_ONCE = 40
MAX_PAUSE_S = 20
CLEANUP_S = 10
MEASURED_JOBS = 20
WAIT_LIMIT_S = 120


async def run_jobs(worker: Worker, count: int) -> int:
    """Starts jobs at once, and returns how many the store has decided."""
    for tag in range(count):
        worker.call(tag, "hot")
    reports = [await worker.next_report() for _ in range(count)]
    # A release that shared a transaction with the next job would halve the WAL.
    await asyncio.sleep(0.1)
    return sum(report.outcome == "store" for report in reports)


async def run_in_store(worker: Worker, count: int) -> None:
    while count > 0:
        count -= await run_jobs(worker, 1)


async def wal_per_job(worker: Worker, database: postgres.Server) -> int:
    start = database.sql("SELECT pg_current_wal_insert_lsn()")
    await asyncio.wait_for(run_in_store(worker, MEASURED_JOBS), WAIT_LIMIT_S)
    return int(database.sql(f"SELECT pg_current_wal_insert_lsn() - '{start}'")) // MEASURED_JOBS


def tell_pooler(url: str, command: str) -> None:
    console = url.removesuffix("/postgres") + "/pgbouncer"
    subprocess.run([postgres.program("psql"), "-Xqc", command, console], check=True)


async def measure(checkout: Path, stack: AsyncExitStack) -> tuple[int, int]:
    """Returns the bytes of WAL per job before and after the pause."""
    database = stack.enter_context(postgres.running("fsync=off", "autovacuum=off"))
    url = stack.enter_context(database.pooler())
    # A tombstone lasts as long as a lease.
    worker = await Worker.start(
        "python", checkout, stack, store="postgres", url=url, on_store_error="local", job_ms=0, lease_ms=3_600_000
    )
    before = await wal_per_job(worker, database)

    tell_pooler(url, "PAUSE")
    resume_s = time.monotonic() + MAX_PAUSE_S
    for _ in range(JOBS_IN_PAUSE // JOBS_AT_ONCE):
        await run_jobs(worker, JOBS_AT_ONCE)
        if time.monotonic() > resume_s:
            break
    tell_pooler(url, "RESUME")

    await asyncio.wait_for(run_in_store(worker, 1), WAIT_LIMIT_S)
    await asyncio.sleep(CLEANUP_S)
    return before, await wal_per_job(worker, database)
