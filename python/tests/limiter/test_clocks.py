"""Clocks for tests: on `memory://`, and as functions."""

import asyncio
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

import pytest
from conftest import PATIENCE_S
from freezegun import freeze_time
from swap_table import Table

import ratelimit
from ratelimit import Limiter, ManualClock, SharedLimiter

HOUR_MS = 3_600_000


def in_memory(request: pytest.FixtureRequest, clock: ManualClock | Callable[[], int]) -> SharedLimiter:
    return ratelimit.shared("sliding 1/hour", name=request.node.nodeid, store="memory://", clock=clock)


@pytest.mark.parametrize("is_function", [False, True])
def test_moving_the_time_ends_the_waits_of_a_shared_limiter(request: pytest.FixtureRequest, is_function: bool) -> None:
    clock = ManualClock()
    limiter = in_memory(request, (lambda: clock.now_ms) if is_function else clock)
    limiter.ready(timeout=1)
    assert [limiter.check(key).at_ms for key in ("thread", "task", "all")] == [0, 0, 0]

    async def wait(in_thread: Callable[..., Any]) -> list[Any]:
        calls = [
            asyncio.wrap_future(in_thread(limiter.consume, "thread", timeout=None)),
            asyncio.ensure_future(limiter.aconsume("task", timeout=None)),
            asyncio.ensure_future(ratelimit.aconsume_all((limiter, "all"), timeout=None)),
        ]
        assert not (await asyncio.wait(calls, timeout=0.05))[0]
        clock.advance(HOUR_MS)
        return list(await asyncio.wait_for(asyncio.gather(*calls), PATIENCE_S))

    with ThreadPoolExecutor() as pool:
        try:
            assert all(asyncio.run(wait(pool.submit)))
        finally:
            limiter.close()
    assert limiter.usage("task")[0].reset_after_ms == HOUR_MS


@pytest.mark.parametrize("is_shared", [False, True])
def test_a_function_follows_freezegun(request: pytest.FixtureRequest, is_shared: bool) -> None:
    def now_ms() -> int:
        return round(datetime.now(timezone.utc).timestamp() * 1000)

    limiter = in_memory(request, now_ms) if is_shared else Limiter("sliding 1/hour", clock=now_ms)

    async def wait(tick: Callable[[int], object]) -> int:
        waiting = asyncio.ensure_future(limiter.aconsume("ada", timeout=None))
        await asyncio.sleep(0)
        tick(3_600)
        return (await waiting).at_ms

    with freeze_time("1970-01-02") as frozen:
        assert limiter.check("ada").at_ms == 24 * HOUR_MS
        assert asyncio.run(wait(frozen.tick)) == 25 * HOUR_MS


def test_other_stores_reject_a_clock(tmp_path: Path) -> None:
    stores: list[Any] = [tmp_path.as_uri(), "redis://127.0.0.1:1", lambda *_: 1, Table().store()]
    for store in stores:
        with pytest.raises(TypeError, match=r'^clock cannot be given with store, .* use the store "memory://"$'):
            ratelimit.shared("1/day", name="api", store=store, clock=ManualClock())


@pytest.mark.parametrize(
    ("clock", "error", "message"),
    [
        (time.time, TypeError, r"clock returned \d+\.\d+, must return milliseconds as an int; write lambda"),
        (time.time_ns, ValueError, r"now_ms is \d+, must be"),
        (lambda: -1, ValueError, "now_ms is -1, must be"),
        (lambda: 1 // 0, ZeroDivisionError, "zero"),
    ],
)
def test_a_wrong_function_is_an_error_at_once(clock: Any, error: type[Exception], message: str) -> None:
    with pytest.raises(error, match=message):
        Limiter("1/day", clock=clock)


def test_a_function_that_fails_later_is_reported_and_stops_the_time(monkeypatch: pytest.MonkeyPatch) -> None:
    reported: list[type[BaseException]] = []
    monkeypatch.setattr(sys, "unraisablehook", lambda failure: reported.append(failure.exc_type))
    limiter = Limiter("9/day", clock=[7, 5].pop)
    assert ([limiter.check("ada").at_ms for _ in range(2)], reported) == ([7, 7], [IndexError])


@pytest.mark.parametrize("store", [None, "memory://"])
def test_refunded_calls_do_not_drain_a_bucket_on_the_system_clock(store: str | None) -> None:
    policy = "bucket 10 + 10/second"
    limiter = ratelimit.shared(policy, name="refunded", store=store) if store else Limiter(policy)
    for _ in range(2_000):
        decision = limiter.check("ada")
        assert decision.remaining == 9
        limiter.refund("ada", decision)
