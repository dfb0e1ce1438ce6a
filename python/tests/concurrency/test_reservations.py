"""`reserve` and `release`, which hand a place to another process."""

import asyncio
from pathlib import Path
from typing import Any
from uuid import uuid4

import anyio
import pytest
import redis_server
from conftest import Redis, eventually, free_port
from interpreter import said
from lease_stores import HOUR_MS, POSTGRES, create, store_of
from redis.asyncio import Redis as AsyncClient

from ratelimit import Cluster, Concurrency, ManualClock, RateLimited, SwapStore, redis_through
from ratelimit.testing import clear_limits, limits_off, use_clock
from ratelimit.web import Limits


@pytest.fixture(params=["none", "memory", "redis", "client", "swap", POSTGRES])
def store(request: pytest.FixtureRequest) -> Any:
    return store_of(request)


def test_a_reservation_counts_once_beside_leases_until_its_release(store: Any) -> None:
    jobs = create(2, store, lease_ms=HOUR_MS)
    first = jobs.reserve("team", id="a")
    assert (first.allowed, first.limit, first.remaining, first.decided_by) == (True, 2, 1, "store")
    with jobs.hold("team"):
        denied = jobs.reserve("team", id="b")
        assert (denied.kind, denied.retry_after, denied.degraded) == ("denied", 1, False)
        assert jobs.reserve("team", id="a")
        assert jobs.in_flight("team") == 2
    assert jobs.reserve("team", id="b")
    with pytest.raises(RateLimited), jobs.hold("team"):
        pass

    assert [jobs.release("team", id=name) for name in ("a", "a", "unknown")] == [True] * 3
    assert jobs.release("other team", id="b") is True
    assert jobs.in_flight("team") == 1
    assert jobs.reserve("team", id="a")
    assert (jobs.in_flight("team"), jobs.stats()[:2]) == (2, (5, 2))
    if isinstance(store, SwapStore):
        with pytest.raises(ValueError, match="clear"):
            jobs.clear()
    else:
        jobs.clear()
        assert jobs.in_flight("team") == 0


def test_views_share_reservations(store: Any) -> None:
    jobs = create(1, store, lease_ms=HOUR_MS)
    assert [jobs.with_limit(2).reserve(("team", 7), id=name).allowed for name in "abc"] == [True, True, False]
    assert jobs.reserve(("team", 7), id="a")
    assert jobs.with_limit(0).reserve(("team", 7), id="c").kind == "exceeds_limit"
    assert jobs.with_limit(0).release(("team", 7), id="b")
    assert jobs.in_flight(("team", 7)) == 1


@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_an_async_release_admits_a_waiter(store: Any, backend: str) -> None:
    jobs = create(1, store, lease_ms=HOUR_MS)

    async def release() -> None:
        assert await jobs.arelease("team", id="a") is True

    async def main() -> None:
        assert await jobs.areserve("team", id="a")
        assert not await jobs.areserve("team", id="b")
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(release)
            async with jobs.hold("team", timeout=60):
                assert await jobs.ain_flight("team") == 1

    anyio.run(main, backend=backend)


def test_an_async_client_needs_the_async_methods(redis: Redis) -> None:
    async def main() -> None:
        async with AsyncClient.from_url(redis.url) as client:
            jobs = create(1, redis_through(client.execute_command), lease_ms=HOUR_MS)
            assert await jobs.areserve("team", id="a")
            for method in jobs.reserve, jobs.release:
                with pytest.raises(TypeError, match="the client of redis_through"):
                    method("team", id="a")
            assert await jobs.ain_flight("team") == 1
            assert await jobs.arelease("team", id="a")
            assert await jobs.ain_flight("team") == 0

    asyncio.run(main())


@pytest.mark.parametrize("store", ["redis", POSTGRES], indirect=True)
def test_a_reservation_outlives_its_process_and_another_one_releases_it(store: str) -> None:
    jobs, names = create(3, store, lease_ms=HOUR_MS), ["", "é\0🙂", "long" * 100_000]
    program = f"""
        import ratelimit
        jobs = ratelimit.Concurrency(3, name={jobs.name!r}, store={store!r}, lease_ms={HOUR_MS})
        print(*(jobs.reserve("team", id=name).remaining for name in ["", "é\\0🙂", "long" * 100_000]))
    """
    assert said(program).splitlines()[0] == "2 1 0"
    assert [jobs.release("team", id=name) and jobs.in_flight("team") for name in names] == [2, 1, 0]


@pytest.mark.parametrize("store", ["none", "redis", "client", POSTGRES], indirect=True)
def test_nothing_renews_a_reservation(store: Any) -> None:
    jobs = create(1, store, lease_ms=1000)
    assert jobs.reserve("team", id="a")
    with jobs.hold("team", timeout=60):
        assert jobs.release("team", id="a")
        asyncio.run(eventually(lambda: jobs.in_flight("team") == 1))


@pytest.mark.parametrize("store", ["none", "memory"], indirect=True)
@pytest.mark.parametrize("is_own_clock", [False, True])
def test_a_test_clock_expires_a_reservation_from_its_last_renewal(store: Any, is_own_clock: bool) -> None:
    clock = ManualClock()
    jobs = create(1, store, lease_ms=1000, clock=clock if is_own_clock else None)
    with use_clock(ManualClock() if is_own_clock else clock):
        for _ in range(2):
            assert jobs.reserve("team", id="a")
            clock.advance(999)
            assert (jobs.in_flight("team"), jobs.reserve("team", id="b").allowed) == (1, False)
        clock.advance(1)
        assert (jobs.in_flight("team"), jobs.reserve("team", id="b").allowed) == (0, True)
    assert jobs.in_flight("team") == int(is_own_clock)


@pytest.mark.parametrize("store", ["none", "memory"], indirect=True)
def test_the_test_helpers_disable_and_clear_reservations(store: Any) -> None:
    jobs = create(1, store, lease_ms=HOUR_MS)
    assert jobs.reserve("team", id="a")
    with limits_off(everything=True):
        uncounted = jobs.reserve("team", id="b")
        assert (uncounted.allowed, uncounted.decided_by, jobs.release("team", id="a")) == (True, "nobody", True)
    assert jobs.in_flight("team") == 1
    clear_limits(everything=True)
    assert jobs.reserve("team", id="b")
    assert not jobs.reserve("team", id="a")


def test_a_group_reserves_in_the_store_of_its_later_configuration(redis: Redis) -> None:
    limits, name = Limits(store="memory://"), uuid4().hex
    jobs = limits.concurrency(1, name=name, lease_ms=HOUR_MS)
    wider = jobs.with_limit(2)
    limits.configure(enabled=False)
    assert [jobs.reserve("team", id=name).allowed for name in "xy"] == [True, True]
    assert jobs.release("team", id="x")

    limits.configure(store=redis.url)
    assert [jobs.reserve("team", id=name).allowed for name in "ab"] == [True, False]
    assert asyncio.run(wider.areserve("team", id="b"))
    assert Concurrency(1, name=name, store=redis.url, lease_ms=HOUR_MS).release("team", id="a")
    assert jobs.in_flight("team") == 1


@pytest.mark.parametrize("on_store_error", ["local", "deny", "allow"])
@pytest.mark.parametrize("is_url", [False, True])
def test_a_failed_store_confirms_nothing(on_store_error: Any, is_url: bool) -> None:
    store = f"redis://127.0.0.1:{free_port()}" if is_url else redis_through(lambda *_: 1 / 0)
    jobs = Concurrency(1, name=uuid4().hex, store=store, on_store_error=on_store_error)
    decision = jobs.reserve("team", id="a")
    assert (decision.allowed, decision.degraded) == (on_store_error == "allow", True)
    assert jobs.release("team", id="a") is False


@pytest.mark.usefixtures("redis")
def test_a_full_store_denies_a_reservation_even_under_allow() -> None:
    with redis_server.running("--maxmemory", "1") as full:
        jobs = Concurrency(1, name=uuid4().hex, store=full.url, on_store_error="allow")
        decision = jobs.reserve("team", id="a")
    assert (decision.allowed, decision.degraded) == (False, True)


def test_a_store_without_ids_names_those_that_have_them(tmp_path: Path) -> None:
    cluster = Cluster.join([], listen="127.0.0.1:0")
    for store in cluster, tmp_path.as_uri():
        jobs = create(1, store)
        for method in jobs.reserve, jobs.release:
            stores = "Redis, PostgreSQL, a swap store, or a limit in memory"
            with pytest.raises(ValueError, match=f"reserve and release need {stores}"):
                method("team", id="a")
    cluster.leave()


@pytest.mark.parametrize("method", ["reserve", "release"])
@pytest.mark.parametrize("value", [7, None, b"a", uuid4()], ids=["int", "none", "bytes", "uuid"])
def test_an_id_must_be_a_string(method: str, value: Any) -> None:
    call = getattr(Concurrency(1), method)
    with pytest.raises(TypeError, match=f'^id is {type(value).__name__}, must be a string. Write id="job-1"$'):
        call("team", id=value)
    with pytest.raises(TypeError, match="missing 1 required keyword-only argument: 'id'"):
        call("team")
