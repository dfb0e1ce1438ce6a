"""The `limit` decorators with `timeout`."""

import asyncio
import functools
import inspect
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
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
        await asyncio.sleep(0.03)
        assert not second.done()
        clock.advance(20)
        assert await second == 2

    asyncio.run(run())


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
