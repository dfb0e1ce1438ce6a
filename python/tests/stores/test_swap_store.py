"""The swap store: its operations, its cost in function calls, and its callers."""

import asyncio
import contextvars
import pickle
import sqlite3
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
import trio
from conftest import PATIENCE_S, eventually
from prometheus_client import CollectorRegistry
from swap_table import Table, limit_in

from ratelimit import Concurrency, RateLimited, acheck_all, check_all, swap_store
from ratelimit.metrics.prometheus import LimiterCollector
from ratelimit.testing import limits_off

KINDS = ["sync", "async"]


def test_every_blocking_method_works() -> None:
    limiter = limit_in(Table().store())
    limiter.ready(PATIENCE_S)
    decision = limiter.check("ada", 2)
    assert (limiter.peek("ada").remaining, limiter.refund("ada", decision), limiter.remaining("ada")) == (2, 2, 5)
    assert [made.remaining for made in limiter.check_many(["ada", "bob", "ada"])] == [4, 4, 3]
    assert (limiter.reset("ada"), limiter.remaining("ada"), limiter.consume("bob", timeout=60).remaining) == (
        True,
        5,
        3,
    )
    assert (limiter.stats().failed, limiter.only_counts) == (0, False)
    with pytest.raises(ValueError, match="clear"):
        limiter.clear()
    with pytest.raises(TypeError, match="cannot pickle"):
        pickle.dumps(limiter)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("library", ["asyncio", "trio"])
def test_every_async_method_works(kind: str, library: str) -> None:
    async def run() -> None:
        await limiter.aready(PATIENCE_S)
        taken = await limiter.acheck("ada", 4)
        assert (await limiter.aremaining("ada"), (await limiter.apeek("ada")).remaining) == (1, 0)
        assert await limiter.arefund("ada", taken) == 4
        assert list(map(bool, await limiter.acheck_many(["ada", "bob", "ada"], 3))) == [True, True, False]
        assert (await limiter.areset("ada"), (await limiter.aconsume("ada", 5, timeout=60)).remaining) == (True, 0)
        assert not await acheck_all((limiter, "bob"), (limiter, "ada"))
        assert (await limiter.aremaining("bob"), limiter.stats().failed) == (2, 0)
        with pytest.raises(ValueError, match="clear"):
            await limiter.aclear()

    limiter = limit_in(Table().store(kind))
    asyncio.run(run()) if library == "asyncio" else trio.run(run)


@pytest.mark.parametrize("policy", ["100/366d", "sliding 100/day", "bucket 100 + 1/day"])
def test_threads_and_tasks_of_several_stores_have_one_total(policy: str) -> None:
    table = Table()
    table.hook = lambda _: time.sleep(0.0001)
    one, other, awaited = (limit_in(table.store(kind), policy, name="total") for kind in ("sync", "sync", "async"))

    async def burst() -> list[Any]:
        return await asyncio.gather(*(limiter.acheck("ada") for limiter in [one, awaited] * 24))

    with ThreadPoolExecutor(8) as pool:
        loops = [pool.submit(asyncio.run, burst()) for _ in range(2)]
        decisions = [*pool.map(lambda it: it.check("ada"), [one, other] * 48), *loops[0].result(), *loops[1].result()]
    assert (sum(map(bool, decisions)), {decision.decided_by for decision in decisions}) == (100, {"store"})


def test_a_grant_takes_two_function_calls_and_a_denial_one() -> None:
    table = Table()
    limiter = limit_in(table.store(), "sliding 1/day")
    assert (limiter.allow("ada"), table.calls) == (True, ["load", "swap"])
    assert table.observer(limiter).allow("eve")
    table.calls.clear()
    assert (limiter.allow("eve"), table.calls) == (False, ["load"])


@pytest.mark.parametrize("kind", KINDS)
def test_forty_checks_at_once_take_four_function_calls(kind: str) -> None:
    async def burst() -> list[Any]:
        checks = asyncio.gather(*(limiter.acheck("ada") for _ in range(40)))
        await asyncio.sleep(0)
        have_started.set()
        return await checks

    table, have_started = Table(), threading.Event()
    if kind == "sync":
        table.hook = lambda _: have_started.wait(PATIENCE_S)
    limiter = limit_in(table.store(kind), "sliding 20/day")
    assert (sum(map(bool, asyncio.run(burst()))), len(table.calls)) == (20, 4)


def test_one_store_serves_limiters_views_guards_and_concurrency_limits() -> None:
    store = Table().store()
    api, logins = limit_in(store), limit_in(store, "sliding 1/day", lockout_ms=200_000_000)
    assert (api.allow("ada", 5), api.with_limits("sliding 7/day").check("ada").remaining) == (True, 1)
    assert logins.allow("ada")
    assert logins.check("ada").retry_after_ms == 200_000_000
    assert (bool(check_all((api, "bob"), (logins, "ada"))), api.remaining("bob")) == (False, 5)
    with Concurrency(1, name="jobs", store=store).hold("ada") as decision:
        assert decision.decided_by == "store"
    guarded = logins.limit(key="bob")(lambda: "done")
    assert guarded() == "done"
    with pytest.raises(RateLimited):
        guarded()


def test_the_metrics_and_limits_off_apply() -> None:
    limiter, registry = limit_in(Table().store(), "sliding 1/day"), CollectorRegistry()
    registry.register(LimiterCollector({"api": limiter}))
    assert (limiter.allow("ada"), limiter.allow("ada")) == (True, False)
    with limits_off(everything=True):
        assert limiter.allow("ada")
    assert registry.get_sample_value("ratelimit_decisions_total", {"limiter": "api", "kind": "allowed"}) == 1


def test_a_value_expires_five_minutes_after_its_record() -> None:
    table = Table()
    decision = limit_in(table.store(), "sliding 1/day").check("ada")
    assert list(table.expiries.values()) == [decision.at_ms + 86_400_000 + 300_000]


@pytest.mark.parametrize("kind", KINDS)
def test_the_functions_do_not_see_the_context_of_a_caller(kind: str) -> None:
    table, transaction, seen = Table(), contextvars.ContextVar("transaction", default="none"), set()
    table.hook = lambda _: seen.add(transaction.get())
    transaction.set("open")
    assert asyncio.run(limit_in(table.store(kind)).acheck("ada"))
    assert seen == {"none"}


@pytest.mark.parametrize("kind", KINDS)
def test_the_grant_of_a_cancelled_task_is_rolled_back(kind: str) -> None:
    async def run() -> None:
        loop, task = asyncio.get_running_loop(), asyncio.ensure_future(limiter.acheck("ada"))
        table.hook = lambda _: loop.call_soon_threadsafe(task.cancel)
        await asyncio.wait([task])
        assert task.cancelled()
        await eventually(lambda: table.calls.count("swap") == 2 and table.observer(limiter).remaining("ada") == 5)
        await eventually(lambda: len(asyncio.all_tasks()) == 1)

    table = Table()
    limiter = limit_in(table.store(kind))
    asyncio.run(run())


def test_trio_rolls_back_after_a_cancellation() -> None:
    async def run() -> None:
        with trio.CancelScope() as scope:
            table.hook = lambda _: scope.cancel()
            await limiter.acheck("ada")
        with trio.fail_after(PATIENCE_S):
            while table.calls.count("swap") < 2:
                await trio.sleep(0.005)
        assert (scope.cancelled_caught, await limiter.aremaining("ada")) == (True, 5)

    table = Table()
    limiter = limit_in(table.store("async"))
    trio.run(run)


def test_async_functions_reject_blocking_calls_and_never_run_them() -> None:
    table = Table()
    store = table.store("async")
    limiter = limit_in(store)
    for call in limiter.check, limiter.reset, lambda _: limiter.ready(), lambda key: check_all((limiter, key)):
        with pytest.raises(TypeError, match="the swap store is async, so a call that blocks cannot use it"):
            call("ada")
    with pytest.raises(TypeError, match="the swap store is async, so `with` cannot use it"):
        Concurrency(1, name="jobs", store=store).hold("ada").__enter__()
    decision = asyncio.run(limiter.acheck("ada"))
    assert (decision.decided_by, decision.remaining, table.calls) == ("store", 4, ["load", "swap"])


def test_bad_arguments_are_named() -> None:
    table: Any = Table()
    for arguments, options, error, message in [
        ((None, table.swap), {}, TypeError, "load is NoneType, must be a function"),
        ((table.load, "swap"), {}, TypeError, "swap is str, must be a function"),
        ((table.aload, table.swap), {}, TypeError, "load is async and swap is not: write both with `def`, or both"),
        ((table.load, table.aswap), {}, TypeError, "swap is async and load is not"),
        ((table.load, table.swap), {"max_concurrency": 0}, ValueError, "max_concurrency is 0, must be an integer"),
        ((table.load, table.swap), {"max_concurrency": "8"}, TypeError, "max_concurrency is '8', must be an integer"),
    ]:
        with pytest.raises(error, match=message):
            swap_store(*arguments, **options)


@pytest.mark.parametrize("commits", [True, False])
def test_ready_finds_a_missing_commit_through_a_second_connection(commits: bool, tmp_path: Path) -> None:
    local, opened = threading.local(), []

    def execute(sql: str, *values: object) -> sqlite3.Cursor:
        if not hasattr(local, "db"):
            local.db = sqlite3.connect(tmp_path / "limits.db", timeout=PATIENCE_S, check_same_thread=False)
            opened.append(local.db)
        db: sqlite3.Connection = local.db
        return db.execute(sql, values)

    def load(key: str) -> str | None:
        return next((value for (value,) in execute("SELECT v FROM limits WHERE k = ?", key).fetchall()), None)

    def swap(key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
        if old is None:
            count = execute("INSERT OR IGNORE INTO limits VALUES (?, ?)", key, new).rowcount
        else:
            count = execute("UPDATE limits SET v = ? WHERE k = ? AND v = ?", new, key, old).rowcount
        if commits:
            local.db.commit()
        return count == 1

    with closing(sqlite3.connect(tmp_path / "limits.db")) as db:
        db.execute("CREATE TABLE limits (k TEXT PRIMARY KEY, v TEXT)")
    limiter = limit_in(swap_store(load, swap, max_concurrency=1))
    if commits:
        limiter.ready(PATIENCE_S)
        assert [limiter.check("ada", 3).kind for _ in range(2)] == ["allowed", "denied"]
    else:
        with pytest.raises(ConnectionError, match=r"must be committed.*check autocommit"):
            limiter.ready(PATIENCE_S)
    for db in opened:
        db.close()
