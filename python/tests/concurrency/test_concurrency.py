"""`Concurrency` in threads, tasks and processes, on every store."""

import asyncio
import sys
import threading
import time
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, asynccontextmanager, contextmanager
from pathlib import Path
from typing import Any

import anyio
import pytest
from conftest import Redis, eventually, free_port
from interpreter import printed, said
from lease_stores import HOUR_MS, POSTGRES, create, store_of
from prometheus_client import CollectorRegistry
from redis import Redis as Client
from redis.asyncio import Redis as AsyncClient

from ratelimit import Concurrency, ManualClock, RateLimited, redis_through
from ratelimit.metrics.prometheus import register
from ratelimit.testing import clear_limits, limits_off, use_clock

needs_linux = pytest.mark.skipif(sys.platform != "linux", reason="NOT RUN: needs Linux")


@pytest.fixture(params=["none", "memory", "file", "redis", "client", "swap", "cluster", POSTGRES])
def store(request: pytest.FixtureRequest) -> Any:
    return store_of(request)


def test_places_are_held_denied_and_released(store: Any) -> None:
    jobs = create(2, store)
    jobs.ready(None)
    hold = jobs.hold("ada")
    with hold as first, hold, jobs.hold("bob"):
        assert (first.limit, first.remaining, first.decided_by) == (2, 1, "store")
        with pytest.raises(RateLimited) as denied, hold:
            pass
        assert (denied.value.key, denied.value.retry_after) == ("ada", 1)
        with pytest.raises(ZeroDivisionError), jobs.with_limit(3).hold("ada"):
            _ = 1 / (jobs.in_flight("ada") - 3)
    assert (jobs.in_flight("ada"), jobs.stats()[:2]) == (0, (4, 1))

    running: list[int] = []

    @jobs.hold("ada", timeout=None)
    def work(number: int) -> int:
        running.append(number)
        time.sleep(0.005)
        seen = len(running)
        running.remove(number)
        return seen

    with ThreadPoolExecutor(6) as pool:
        assert max(pool.map(work, range(12))) <= 2


@pytest.mark.parametrize("backend", ["asyncio", "trio"])
@pytest.mark.parametrize("store", ["none", "redis", "client", "swap", POSTGRES], indirect=True)
def test_cancelled_holders_and_waiters_leave_no_place_taken(store: Any, backend: str) -> None:
    jobs = create(2, store, lease_ms=3_600_000)

    async def main() -> None:
        entered = anyio.Event()

        @jobs.hold("ada", timeout=None)
        async def work() -> None:
            entered.set()
            await anyio.sleep_forever()

        async with anyio.create_task_group() as tasks:
            for _ in range(6):
                tasks.start_soon(work)
            await entered.wait()
            tasks.cancel_scope.cancel()
        async with jobs.hold("ada", timeout=30), jobs.hold("ada", timeout=30):
            assert await jobs.ain_flight("ada") == 2

    anyio.run(main, backend=backend)


def test_generators_hold_their_place_until_they_end() -> None:
    jobs = Concurrency(1)

    @jobs.hold(lambda user: user)
    def rows(user: str) -> Iterator[int]:
        yield jobs.in_flight(user)

    @jobs.hold("ada")
    async def chunks() -> AsyncIterator[int]:
        yield jobs.in_flight("ada")

    async def read() -> list[int]:
        return [chunk async for chunk in chunks()]

    assert (list(rows("ada")), next(rows("ada")), asyncio.run(read()), jobs.in_flight("ada")) == ([1], 1, [1], 0)
    with pytest.raises(TypeError, match="returned coroutine, which would run without a place"):
        _ = jobs.hold("ada")(lambda: asyncio.sleep(0))()
    with pytest.raises(TypeError, match="ContextManager, which would run without a place"):
        jobs.hold("ada")(contextmanager(rows))("ada")
    with pytest.raises(TypeError, match="ContextManager, which would run without a place"):
        jobs.hold("ada")(asynccontextmanager(chunks))()


@pytest.mark.parametrize(
    ("options", "error", "message"),
    [
        ({"limit": 1001}, ValueError, "limit is 1001, must be an integer from 0 to 1000"),
        ({"limit": -1}, ValueError, "limit is -1, must"),
        ({"limit": True}, TypeError, "limit is True, must"),
        ({"lease_ms": 15}, ValueError, "lease_ms is 15, must be an integer from 1000 to 86400000"),
        ({"store": "memory://"}, TypeError, "without a name"),
        ({"store": lambda *_: 1, "name": "a"}, ValueError, "needs one of the built-in stores"),
    ],
)
def test_bad_arguments_are_named(options: dict[str, Any], error: type[Exception], message: str) -> None:
    with pytest.raises(error, match=message):
        Concurrency(**{"limit": 1, **options})


def test_a_job_takes_two_round_trips(redis: Redis, client: Client) -> None:
    jobs = create(1, redis.url, lease_ms=3_600_000)
    with jobs.hold("warm-up"), client.monitor() as monitor:  # type: ignore[no-untyped-call]
        with jobs.hold("counted"):
            pass
        client.echo("end")
        sent = 0
        while (line := monitor.next_command())["command"] != "ECHO end":
            sent += line["client_type"] != "lua" and "counted" in line["command"]
    assert sent == 2


def test_leases_are_renewed_and_forgotten_ones_released(redis: Redis, client: Client) -> None:
    async def main() -> None:
        async with AsyncClient.from_url(redis.url) as own:
            stores = redis.url, redis_through(client.execute_command), redis_through(own.execute_command)
            await asyncio.gather(*map(use, stores))

    async def use(store: Any) -> None:
        jobs = create(1, store, lease_ms=1000)
        observer = Concurrency(1, name=jobs.name, store=redis.url, lease_ms=1000)
        async with jobs.hold("ada", timeout=60):
            await asyncio.sleep(1.1)
            await eventually(lambda: observer.in_flight("ada") == 1)
        jobs = create(1, store, lease_ms=3_600_000)
        await jobs.hold("ada").__aenter__()
        async with jobs.hold("ada", timeout=30) as decision:
            assert decision.decided_by == "store"

    asyncio.run(main())


@pytest.mark.parametrize("store", ["redis", "client", POSTGRES], indirect=True)
def test_a_lease_counts_once_during_its_renewal(store: Any) -> None:
    jobs = create(100, store, lease_ms=1000)
    with ExitStack() as held:
        # They wait, because a grant that takes longer than the lease to arrive is discarded.
        for _ in range(99):
            held.enter_context(jobs.hold("ada", timeout=60))
        asyncio.run(eventually(lambda: jobs.in_flight("ada") == 99))
        ends_s, granted = time.monotonic() + 1.5, 0
        while time.monotonic() < ends_s or granted < 20:
            decision = jobs.reserve("ada", id="last")
            # PostgreSQL ends the transaction of a process that stalls.
            assert decision.allowed or decision.degraded
            granted += decision.allowed
            jobs.release("ada", id="last")


def test_a_command_that_the_client_resends_counts_once(client: Client) -> None:
    def send_twice(*args: str) -> Any:
        client.execute_command(*args)  # type: ignore[no-untyped-call]
        return client.execute_command(*args)  # type: ignore[no-untyped-call]

    jobs = create(3, redis_through(send_twice), lease_ms=3_600_000)
    with jobs.hold("ada"), jobs.hold("ada"):
        with jobs.hold("ada"):
            assert jobs.in_flight("ada") == 3
        assert jobs.in_flight("ada") == 2


def test_a_sync_client_renews_in_parallel_and_leaves_room_for_calls(client: Client) -> None:
    senders: set[threading.Thread] = set()
    caller, may_reply = threading.current_thread(), threading.Event()

    def send(*args: str) -> Any:
        if threading.current_thread() is not caller:
            senders.add(threading.current_thread())
            may_reply.wait()
        return client.execute_command(*args)  # type: ignore[no-untyped-call]

    jobs = create(100, redis_through(send, max_concurrency=4), lease_ms=1000)
    with ExitStack() as held:
        for _ in range(20):
            held.enter_context(jobs.hold("ada", timeout=60))
        held.callback(may_reply.set)
        asyncio.run(eventually(lambda: len(senders) >= 3))
        asyncio.run(eventually(lambda: jobs.in_flight("ada") == 0))
        assert len(senders) == 3
        may_reply.set()
        asyncio.run(eventually(lambda: jobs.in_flight("ada") == 20))


@needs_linux
@pytest.mark.parametrize(("store", "count"), [("file", 10_000), ("client", 100)], indirect=["store"])
def test_many_leases_need_no_thread_each(store: Any, count: int) -> None:
    jobs, threads = create(10, store, lease_ms=600_000), Path("/proc/self/task")
    before = len(list(threads.iterdir()))
    with ExitStack() as held:
        for number in range(count):
            held.enter_context(jobs.hold(number // 10))
        assert len(list(threads.iterdir())) <= before + 3
        assert sum(map(jobs.in_flight, range(count // 10))) == count
    assert jobs.in_flight(0) == 0


@needs_linux
@pytest.mark.parametrize("store", ["url", "ratelimit.redis_through(redis.Redis.from_url(url).execute_command)"])
def test_a_forked_child_has_only_its_own_leases(redis: Redis, store: str) -> None:
    program = f"""
        import os, time, ratelimit, redis
        url = {redis.url!r}
        long, short = (ratelimit.Concurrency(1, name=str(os.getpid()), store={store}, lease_ms=ms)
            for ms in (3_600_000, 1000))
        with long.hold("ada"), short.hold("ada", timeout=60):
            if os.fork():
                os.wait()
                with short.hold("child", timeout=30):
                    print(long.in_flight("ada"), flush=True)
                os._exit(0)
        with short.hold("child", timeout=60):
            time.sleep(1.1)
            while not short.in_flight("child"):
                time.sleep(0.01)
            print("renewed", flush=True)
            os._exit(0)
    """
    assert printed(program, "-Wignore").split() == ["renewed", "1"]


def test_greenlets_wait_for_each_other_and_exit_with_leases(redis: Redis) -> None:
    program = f"""
        from gevent import monkey; monkey.patch_all()
        import gevent, ratelimit, redis
        url, kept = {redis.url!r}, []
        for store in None, url, ratelimit.redis_through(redis.Redis.from_url(url).execute_command):
            jobs = ratelimit.Concurrency(1, name="green", store=store, lease_ms=3_600_000)
            work = jobs.hold("ada", timeout=30)(lambda seconds: gevent.sleep(seconds) or jobs.in_flight("ada"))
            holder = gevent.spawn(work, 600)
            while not jobs.stats().allowed:
                gevent.sleep(0.001)
            others = [gevent.spawn(work, 0.001) for _ in range(3)]
            gevent.sleep(0.01)
            holder.kill()
            print(*(other.get() for other in others))
            kept.append(jobs.hold(len(kept)))
            kept[-1].__enter__()
    """
    assert said(program).split() == ["1"] * 9


def test_the_interpreter_exits_while_renewals_fail() -> None:
    program = f"""
        import logging, time, ratelimit
        logging.disable()
        kept = []
        for store in "redis://127.0.0.1:{free_port()}", ratelimit.redis_through(lambda *_: 1 / 0):
            kept.append(ratelimit.Concurrency(1, name="exit", store=store, lease_ms=1000).hold("ada"))
            print(kept[-1].__enter__().decided_by)
        time.sleep(0.1)
    """
    assert said(program).split() == ["local", "local"]


def test_a_place_that_is_held_while_everything_is_cleared_can_be_released(store: Any) -> None:
    jobs = create(1, store, lease_ms=HOUR_MS)
    jobs.ready(None)
    with jobs.hold("ada"):
        clear_limits(everything=True)
    assert jobs.in_flight("ada") == 0


@pytest.mark.parametrize("store", ["none", "memory"], indirect=True)
def test_the_test_helpers_apply(store: Any) -> None:
    jobs, clock = create(1, store), ManualClock()
    with jobs.hold("ada"):
        with limits_off(everything=True), jobs.hold("ada") as decision:
            assert decision.decided_by == "nobody"
        clear_limits(everything=True)
        kept = jobs.hold("ada")
        kept.__enter__()
    assert jobs.in_flight("ada") == 1

    async def time_out() -> None:
        waiter = asyncio.create_task(jobs.hold("ada", timeout=3600).__aenter__())
        await asyncio.sleep(0)
        clock.advance(3_600_000)
        await asyncio.wait_for(waiter, 30)

    with use_clock(clock), jobs.hold("ada"), pytest.raises(RateLimited):
        asyncio.run(time_out())


def test_close_ends_a_wait_and_metrics_count_acquires() -> None:
    jobs, registry = Concurrency(1), CollectorRegistry()
    register({"jobs": jobs}, registry)
    with jobs.hold("ada"):
        threading.Timer(0.01, jobs.close).start()
        with pytest.raises(RuntimeError, match="closed"), jobs.hold("ada", timeout=None):
            pass
    assert registry.get_sample_value("ratelimit_decisions_total", {"limiter": "jobs", "kind": "allowed"}) == 1
