"""Tests that counts are exact when threads contend without the GIL: `contention.py [STORE_URL...]`."""

import asyncio
import sys
import tempfile
import threading
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import ratelimit

THREADS = 8
TIMEOUT_S = 60
AnyLimiter = ratelimit.Limiter | ratelimit.SharedLimiter


def total(work: Callable[[int], int]) -> int:
    """Starts the threads together, passes each its number, and adds up their results."""
    barrier = threading.Barrier(THREADS)

    def start(thread: int) -> int:
        barrier.wait()
        return work(thread)

    with ThreadPoolExecutor(THREADS) as pool:
        return sum(pool.map(start, range(THREADS)))


def contend(limiter: AnyLimiter, limit: int) -> None:
    """Requests twice the limit of each key. The limit must be a multiple of 4 * THREADS."""
    calls = range(2 * limit // THREADS)

    async def in_tasks() -> int:
        return sum(map(bool, await asyncio.gather(*(limiter.aconsume("tasks", timeout=0) for _ in calls))))

    def refund_each(_: int) -> int:
        return sum(limiter.refund("refund", limiter.check("refund")) for _ in calls)

    ways: dict[str, Callable[[int], int]] = {
        "allow": lambda _: sum(limiter.allow("allow") for _ in calls),
        "check": lambda _: sum(limiter.check(("check", 1)).allowed for _ in calls),
        "check_many": lambda _: sum(sum(map(bool, limiter.check_many(["many"] * 8))) for _ in calls[::8]),
        "tasks": lambda _: asyncio.run(in_tasks()),
    }
    for name, way in ways.items():
        allowed = total(way)
        assert allowed == limit, f"{name}: {allowed} calls were allowed, of a limit of {limit}"
    assert limiter.stats() == (len(ways) * limit, len(ways) * limit, 0, 0), limiter.stats()
    assert total(refund_each) == 2 * limit
    assert limiter.remaining("refund") == limit


def insert_keys() -> None:
    """Every thread adds the same keys, so the table grows while others read it."""
    limiter = ratelimit.Limiter("1/day", clock=ratelimit.ManualClock())
    assert total(lambda _: sum(limiter.allow(str(key)) for key in range(20_000))) == len(limiter) == 20_000


def create_views() -> None:
    """Every thread creates the same views in a different order, so they contend for the limiter's cache of views."""
    limiter = ratelimit.Limiter("1/day", clock=ratelimit.ManualClock())

    def use(thread: int) -> int:
        limits = [1 + (call * (thread + 1)) % 2000 for call in range(2000)]
        return sum(limiter.with_limits(f"{limit}/day").peek("ada").limit == limit for limit in limits)

    assert total(use) == 2000 * THREADS


def wait_in_queue() -> None:
    limiter = ratelimit.Limiter("sliding 8/5ms")
    assert total(lambda _: sum(limiter.consume("ada", timeout=TIMEOUT_S).allowed for _ in range(100))) == 100 * THREADS


def hold_places(jobs: ratelimit.Concurrency) -> None:
    places = threading.Semaphore(jobs.limit)

    @jobs.hold("ada", timeout=TIMEOUT_S)
    def work() -> int:
        assert places.acquire(blocking=False), "more jobs run than the limit allows"
        time.sleep(0.001)
        places.release()
        return 1

    assert total(lambda _: sum(work() for _ in range(20))) == 20 * THREADS
    assert jobs.in_flight("ada") == 0


def main(*urls: str) -> None:
    contend(ratelimit.Limiter("sliding 32000/day"), 32_000)
    insert_keys()
    create_views()
    wait_in_queue()
    with tempfile.TemporaryDirectory() as directory:
        has_file_store = (sys.platform, sys.byteorder) == ("linux", "little")
        stores = ["memory://", *([f"file://{directory}"] if has_file_store else []), *urls]
        for store in stores:
            name = f"contention-{uuid.uuid4()}"
            contend(ratelimit.shared("sliding 960/day", name=name, store=store, deadline_ms=TIMEOUT_S * 1000), 960)
            hold_places(ratelimit.Concurrency(2, name=f"{name}-jobs", store=store, deadline_ms=TIMEOUT_S * 1000))
    # Last, because an import can enable the GIL at any time.
    assert not getattr(sys, "_is_gil_enabled", lambda: True)(), "the GIL is enabled"
    schemes = ", ".join(store.partition(":")[0] for store in stores)
    print(f"{THREADS} threads without the GIL got exact counts, in process and in {schemes}")


if __name__ == "__main__":
    main(*sys.argv[1:])
