"""The `limit` decorators with `timeout`."""

import asyncio
import functools
import inspect
import subprocess
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

import ratelimit
from ratelimit import Limiter, ManualClock, RateLimited, shared

FAST = "bucket 1 + 50/second"


@pytest.mark.parametrize("timeout", [60, None])
def test_a_call_waits_for_its_permits(timeout: float | None) -> None:
    for decorator in (
        ratelimit.limit(FAST, timeout=timeout),
        Limiter(FAST).limit(timeout=timeout),
        shared(FAST, name=f"waits-{timeout}", store="memory://").limit(timeout=timeout),
    ):
        assert list(map(decorator(abs), [-1, -2, -3])) == [1, 2, 3]


def test_a_call_raises_if_its_permits_come_too_late() -> None:
    limited = ratelimit.limit("sliding 3/day", key=str, cost=abs, timeout=60)(abs)
    assert limited(2) == 2
    with pytest.raises(RateLimited) as raised:
        limited(2)
    assert (raised.value.key, raised.value.decision.timed_out) == ("2", True)


async def coroutine(value: int) -> int:
    return value


async def generator(value: int) -> AsyncIterator[int]:
    yield value


class AsyncCallable:
    async def __call__(self, value: int) -> int:
        return value


@functools.wraps(coroutine)
def sync_wrapper(value: int) -> Any:
    return coroutine(value)


@pytest.mark.parametrize(
    "function", [coroutine, functools.partial(coroutine), AsyncCallable(), sync_wrapper, generator]
)
def test_an_async_call_waits_without_blocking_the_loop(function: Callable[[int], Any]) -> None:
    clock = ManualClock()
    limited = ratelimit.limit(FAST, key="all", clock=clock, timeout=None)(function)

    async def call(value: int) -> Any:
        return [item async for item in limited(value)].pop() if function is generator else await limited(value)

    async def run() -> None:
        assert await call(1) == 1
        second = asyncio.ensure_future(call(2))
        for _ in range(3):
            await asyncio.sleep(0)
        assert not second.done()
        clock.advance(20)
        assert await second == 2

    asyncio.run(run())


@pytest.mark.parametrize("function", [coroutine, generator])
def test_a_plain_function_that_only_creates_its_work_waits_when_that_starts(function: Callable[[int], Any]) -> None:
    limiter = Limiter("sliding 2/day")
    limited = limiter.limit(key="all", timeout=60)(lambda value: function(value))

    async def finish(work: Any) -> Any:
        return [item async for item in work].pop() if function is generator else await work

    first, second, third = map(limited, [1, 2, 3])
    assert limiter.remaining("all") == 1
    assert [asyncio.run(finish(work)) for work in (first, second)] == [1, 2]
    with pytest.raises(RateLimited):
        asyncio.run(finish(third))


def test_a_function_with_results_of_both_kinds_keeps_them_and_pays_for_each() -> None:
    limiter = Limiter("sliding 9/day")
    limited = limiter.limit(key="all", timeout=60)(lambda function: function(1))
    assert [asyncio.run(limited(coroutine)), limited(abs), limited(abs), asyncio.run(limited(coroutine))] == [1] * 4
    assert limiter.remaining("all") == 5
    limiter.charge("all", 5)
    assert limited(abs) == 1, "work that is done keeps its result"
    with pytest.raises(RateLimited):
        limited(abs)


SPAWNS = """
import multiprocessing, ratelimit

@ratelimit.limit("1/day", cost=2)
def work(): ...

def key():
    try:
        work()
    except ratelimit.RateLimited as denied:
        return denied.key

if __name__ == "__main__":
    with multiprocessing.get_context("spawn").Pool(1) as pool:
        print(key(), pool.apply(key))
"""


def test_the_default_key_is_the_same_in_a_spawned_child(tmp_path: Path) -> None:
    (tmp_path / "main.py").write_text(SPAWNS)
    assert subprocess.check_output([sys.executable, "main.py"], cwd=tmp_path).split() == [b"__main__.work"] * 2


def test_a_wrapper_that_runs_its_own_loop_stays_sync() -> None:
    blocking: Any = functools.wraps(coroutine)(lambda value: asyncio.run(coroutine(value)))
    assert list(map(ratelimit.limit(FAST, timeout=60)(blocking), [1, 2])) == [1, 2]


def test_an_async_generator_receives_values_exceptions_and_its_close() -> None:
    seen: list[Any] = []

    @ratelimit.limit(FAST, timeout=60)
    async def echo() -> Any:
        try:
            seen.append((yield 1))
            yield 2
        except KeyError:
            yield 3
        finally:
            seen.append("closed")

    async def run() -> None:
        stream = echo()
        assert [await anext(stream), await stream.asend("sent"), await stream.athrow(KeyError())] == [1, 2, 3]
        await stream.aclose()
        assert seen == ["sent", "closed"]

    assert inspect.isasyncgenfunction(echo)
    asyncio.run(run())


@pytest.mark.parametrize(
    ("timeout", "function", "error", "message"),
    [
        (-1, abs, ValueError, "timeout is -1, must be seconds"),
        ("5", abs, TypeError, "timeout is '5', must be seconds"),
        (5, asynccontextmanager(generator), TypeError, "directly above `async def`"),
    ],
)
def test_a_mistake_fails_at_decoration(timeout: Any, function: Any, error: type[Exception], message: str) -> None:
    with pytest.raises(error, match=message):
        ratelimit.limit(FAST, timeout=timeout)(function)
