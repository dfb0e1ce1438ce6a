"""Leases in an async store whose jobs each have an event loop, as in Flask's async views."""

import asyncio
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
import trio
from conftest import eventually
from lease_stores import create
from swap_table import Table


@pytest.fixture
def kept_loop() -> Iterator[asyncio.AbstractEventLoop]:
    loop = asyncio.new_event_loop()
    yield loop
    while pending := asyncio.all_tasks(loop):
        for task in pending:
            task.cancel()
        loop.run_until_complete(asyncio.wait(pending))
    loop.close()


@pytest.mark.parametrize("first_loop", ["closes", "stops", "is trio's"])
def test_a_lease_is_renewed_after_the_event_loop_of_an_earlier_job(
    first_loop: str, kept_loop: asyncio.AbstractEventLoop
) -> None:
    table = Table()
    jobs = create(1, table.store("async"), lease_ms=1000)
    has_started, may_end = threading.Event(), threading.Event()

    async def short_job() -> None:
        async with jobs.hold("bob", timeout=60):
            has_started.set()
            while not may_end.is_set():
                await (trio if first_loop == "is trio's" else asyncio).sleep(0.005)

    def run_short_job() -> None:
        if first_loop == "closes":
            asyncio.run(short_job())
        elif first_loop == "stops":
            kept_loop.run_until_complete(short_job())
        else:
            trio.run(short_job)

    def expiry_ms() -> int:
        return max((ms for key, ms in table.expiries.items() if key.endswith(b"ada".hex())), default=0)

    async def long_job() -> None:
        await eventually(has_started.is_set)
        async with jobs.hold("ada", timeout=60):
            may_end.set()
            await asyncio.wrap_future(short)
            before_ms = expiry_ms()
            await eventually(lambda: expiry_ms() > before_ms)

    with ThreadPoolExecutor() as pool:
        short = pool.submit(run_short_job)
        try:
            asyncio.run(long_job())
        finally:
            may_end.set()


@pytest.mark.parametrize("job_s", [0, 0.001, 0.4], ids=["no await", "short", "with a renewal"])
def test_a_finished_job_leaves_no_task_in_its_event_loop(job_s: float) -> None:
    jobs = create(8, Table().store("async"), lease_ms=1000)

    async def job(key: str) -> None:
        async with jobs.hold(key, timeout=60):
            if job_s:
                await asyncio.sleep(job_s)

    def tasks_left_by(key: str) -> set[asyncio.Task[object]]:
        with closing(asyncio.new_event_loop()) as loop:
            loop.run_until_complete(job(key))
            return asyncio.all_tasks(loop)

    assert [tasks_left_by("ada") for _ in range(2)] == [set(), set()]
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(tasks_left_by, "abcd")) == [set()] * 4
