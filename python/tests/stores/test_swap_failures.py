"""What a user of the swap store sees when its functions fail, hang, or lose their swaps."""

import asyncio
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from conftest import PATIENCE_S, eventually
from swap_table import Table, limit_in

from ratelimit import SharedLimiter, swap_store

MODES = ["allow", "local", "deny"]


@pytest.fixture
def gate() -> Iterator[threading.Event]:
    """An event that is set at the latest when the test ends."""
    event = threading.Event()
    yield event
    event.set()


def raising(error: BaseException) -> Any:
    def function(*_: object) -> None:
        raise error

    return function


def always_losing(table: Table, **options: Any) -> SharedLimiter:
    """Returns a limiter before each of whose swaps another process changes the key "ada"."""
    limiter = limit_in(table.store(), "bucket 1000000 + 1/day", **options)
    rival = table.observer(limiter)
    table.hook = lambda name: name == "swap" and rival.check("ada")
    return limiter


def until_contended(table: Table, call: Any) -> Any:
    """Repeats a call until it loses a swap, for which a loaded machine may leave it no time."""
    while True:
        table.calls.clear()
        result = call()
        if table.calls.count("swap") > 2:
            return result


@pytest.mark.parametrize("mode", MODES)
def test_a_check_that_loses_swaps_until_its_deadline_is_denied(mode: str) -> None:
    table = Table()
    limiter = always_losing(table, deadline_ms=100, on_store_error=mode, lockout_ms=3_600_000)
    decision = until_contended(table, lambda: limiter.check("ada"))
    assert (decision.allowed, decision.degraded, decision.retry_after_ms) == (False, True, 1000)
    assert limiter.stats().busy > 0
    table.hook = lambda _: None
    # There is neither a lockout nor a cached denial.
    assert limiter.consume("ada", timeout=PATIENCE_S).allowed


def test_a_waiting_call_outlasts_lost_swaps() -> None:
    async def run() -> None:
        waiting = asyncio.ensure_future(limiter.aconsume("ada", timeout=PATIENCE_S))
        await eventually(lambda: table.calls.count("swap") > 10)
        await asyncio.sleep(0.6)
        assert not waiting.done()
        table.hook = lambda _: None
        assert ((await waiting).allowed, (await waiting).decided_by) == (True, "store")

    table = Table()
    limiter = always_losing(table, deadline_ms=500, on_store_error="deny")
    asyncio.run(run())


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("kind", ["sync", "async"])
def test_an_exception_never_fails_open(kind: str, mode: str, caplog: pytest.LogCaptureFixture) -> None:
    async def run() -> list[Any]:
        return [await limiter.acheck("ada") for _ in range(10)]

    table = Table()
    table.hook = raising(OSError(f"the {kind} pool is empty under {mode}"))
    limiter = limit_in(table.store(kind), on_store_error=mode)
    decisions = asyncio.run(run())
    assert (sum(map(bool, decisions)), all(made.degraded for made in decisions)) == (0 if mode == "deny" else 5, True)
    assert f"OSError: the {kind} pool is empty under {mode}" in caplog.text
    assert limiter.stats().failed == 10


@pytest.mark.parametrize("error", [SystemExit("stop"), KeyboardInterrupt("stop"), ValueError("\ud800")], ids=type)
def test_any_exception_leaves_the_only_thread_alive(error: BaseException, caplog: pytest.LogCaptureFixture) -> None:
    table = Table()
    table.hook = raising(error)
    limiter = limit_in(table.store(max_concurrency=1))
    assert (limiter.check("ada").decided_by, type(error).__name__ in caplog.text) == ("local", True)
    table.hook = lambda _: None
    assert limiter.check("ada").decided_by == "store"


def test_a_swap_whose_reply_is_lost_counts_once() -> None:
    table = Table()
    limiter = limit_in(swap_store(table.load, lambda *write: table.swap(*write) and raising(TimeoutError())()))
    assert limiter.check("ada").degraded
    assert (table.calls, table.observer(limiter).remaining("ada")) == (["load", "swap"], 4)


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(
    ("load", "swap", "message"),
    [
        (lambda _: b"00", None, "load returned bytes, must return str or None; write `value.decode()`"),
        (lambda _: ("00",), None, "load returned tuple, must return str or None; for a row write `row[0] if row else"),
        (lambda _: 0, None, "load returned int, must return str or None"),
        (lambda _: asyncio.sleep(0), None, "load returned coroutine, must return str or None; write both functions"),
        (None, lambda *_: 1, "swap returned int, must return True or False; for a row count write `count == 1`"),
        (None, lambda *_: None, "swap returned NoneType, must return True or False"),
    ],
)
def test_a_wrong_result_is_a_failure(load: Any, swap: Any, message: str, caplog: pytest.LogCaptureFixture) -> None:
    table = Table()
    limiter = limit_in(swap_store(load or table.load, swap or table.swap), "sliding 1/day")
    assert [(made.allowed, made.decided_by) for made in map(limiter.check, "aa")] == [(True, "local"), (False, "local")]
    assert message in caplog.text


def test_swaps_that_are_lost_without_a_change_name_the_usual_causes(caplog: pytest.LogCaptureFixture) -> None:
    table = Table()
    assert limit_in(swap_store(table.load, lambda *_: False)).check("ada").decided_by == "local"
    assert (len(table.calls), "use autocommit, and no read replica" in caplog.text) == (8, True)


@pytest.mark.parametrize("mode", MODES)
def test_the_deadline_holds_while_a_function_hangs(mode: str, gate: threading.Event) -> None:
    table = Table()
    table.hook = lambda _: gate.wait()
    limiter = limit_in(table.store(), "sliding 2/day", deadline_ms=20, on_store_error=mode)
    decisions = [limiter.check("ada") for _ in range(5)]
    assert (sum(map(bool, decisions)), all(made.degraded for made in decisions)) == (0 if mode == "deny" else 2, True)


def test_a_grant_after_the_deadline_is_rolled_back(gate: threading.Event) -> None:
    table = Table()
    table.hook = lambda _: gate.wait()
    limiter = limit_in(table.store(), deadline_ms=200, on_store_error="deny")
    # A call that stalls for its whole deadline starts no function.
    while not table.calls:
        assert not limiter.check("ada")
    gate.set()
    asyncio.run(eventually(lambda: table.calls.count("swap") == 2 and table.observer(limiter).remaining("ada") == 5))


def test_only_reset_overwrites_an_unreadable_value() -> None:
    table = Table()
    limiter = limit_in(table.store())
    limiter.check("ada")
    [key] = table.values
    table.values[key] = "not ours"
    assert (limiter.check("ada").degraded, table.values[key]) == (True, "not ours")
    limiter.reset("ada")
    assert (table.values[key], limiter.check("ada").decided_by) == ("00", "store")


def test_a_key_from_a_fast_clock_is_reported(caplog: pytest.LogCaptureFixture) -> None:
    table = Table()
    limiter = limit_in(table.store(), "sliding 1/minute")
    assert limiter.allow("ada")
    [key] = table.values
    # Version 1, the key's time, and one grant of one permit at that time.
    time_in_3084 = "80808080808008"
    table.values[key] = f"01{time_in_3084}01{time_in_3084}01"
    assert (limiter.allow("ada"), "over a minute ahead" in caplog.text) == (False, True)
    assert (limiter.reset("ada"), limiter.allow("ada")) == (True, True)
