"""Waiting for permits: in threads, and in the event loops of asyncio and trio."""

import asyncio
import gc
import os
import signal
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import trio
import trio.testing
from interpreter import is_waiting, said

from ratelimit import Limiter, ManualClock, RateLimited, Stats

PATIENCE_S = 60


def limiter(text: str = "1/minute", **options: Any) -> tuple[Limiter, ManualClock]:
    clock = ManualClock()
    return Limiter(text, clock=clock, **options), clock


async def turns(count: int = 3) -> None:
    """Lets the event loop go on."""
    for _ in range(count):
        await asyncio.sleep(0)


def until(condition: Callable[[], Any]) -> None:
    """Waits for another thread."""
    end = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.001)


# In one thread.


def test_consume_takes_at_once_or_waits_until_the_permits_are_there() -> None:
    fast = Limiter("bucket 1 + 1/20ms")
    begun = time.monotonic()
    assert [bool(fast.consume("ada", timeout=PATIENCE_S)) for _ in range(4)] == [True] * 4
    assert time.monotonic() - begun >= 0.059
    assert fast.stats() == Stats(allowed=4, denied=0, saturated=0, exceeds_limit=0)


def test_a_wait_that_is_too_long_fails_at_once() -> None:
    one, _ = limiter()
    one.check("ada")
    refused = one.consume("ada", timeout=59.999)
    assert (refused.kind, refused.timed_out, refused.retry_after) == ("denied", True, 60.0)
    assert "timed_out=True" in repr(refused)
    assert not one.consume("ada", timeout=0).timed_out
    assert one.consume("ada", cost=2, timeout=None).kind == "exceeds_limit"
    assert one.stats() == Stats(allowed=1, denied=2, saturated=0, exceeds_limit=1)


WRONG_TIMEOUTS: list[tuple[Any, type[Exception]]] = [
    (-1, ValueError),
    (float("nan"), ValueError),
    ("5", TypeError),
    (True, TypeError),
]


@pytest.mark.parametrize(("timeout", "kind"), WRONG_TIMEOUTS)
def test_a_wrong_timeout_says_what_to_write(timeout: Any, kind: type[Exception]) -> None:
    with pytest.raises(kind, match="must be seconds from 0, or None to wait for ever"):
        limiter()[0].consume("ada", timeout=timeout)


def test_the_timeout_has_to_be_given() -> None:
    one, _ = limiter()
    with pytest.raises(TypeError, match="timeout"):
        one.consume("ada")  # type: ignore[call-arg]
    with pytest.raises(TypeError, match="timeout"):
        one.slot("ada")  # type: ignore[call-arg]
    assert one.remaining("ada") == 1
    assert one.consume("ada", timeout=float("inf"))


def test_the_block_of_a_slot_may_take_longer_than_the_timeout() -> None:
    one, clock = limiter()
    with one.slot("ada", timeout=0.001) as decision:
        clock.advance(30_000)
        time.sleep(0.01)
    assert decision.allowed
    with pytest.raises(RateLimited) as refused, one.slot("ada", timeout=29):
        raise AssertionError("not reached")
    assert refused.value.decision.timed_out


def test_ctrl_c_ends_a_wait_and_takes_nothing() -> None:
    one, clock = limiter()
    one.check("ada")

    def interrupt() -> None:
        until(lambda: is_waiting(threading.main_thread()))
        os.kill(os.getpid(), signal.SIGINT)

    threading.Thread(target=interrupt).start()
    with pytest.raises(KeyboardInterrupt):
        one.consume("ada", timeout=None)
    clock.advance(60_000)
    assert one.remaining("ada") == 1


@pytest.mark.parametrize("error", ["TimeoutError", "ConnectionError"])
def test_a_gevent_timeout_ends_a_wait_and_takes_no_permit(error: str) -> None:
    program = f"""
        from gevent import monkey; monkey.patch_all()
        import gevent, ratelimit
        clock = ratelimit.ManualClock()
        one = ratelimit.Limiter("1/second", clock=clock)
        one.check("ada")
        # Ends a wait that has swallowed the error.
        gevent.spawn_later(5, clock.advance, 1000)
        try:
            with gevent.Timeout(0.01, {error}):
                one.consume("ada", timeout=None)
        except {error}:
            clock.advance(1000)
        print(one.remaining("ada"))
    """
    assert said(program) == "1\n"


# In several threads.


def test_a_thread_that_waits_stops_no_other_thread_and_no_other_key() -> None:
    one, clock = limiter()
    one.check("ada")
    got: list[Any] = []
    waiting = threading.Thread(target=lambda: got.append(one.consume("ada", timeout=None)))
    waiting.start()
    until(lambda: is_waiting(waiting))
    for number in range(100):
        assert one.consume(f"bob {number}", timeout=PATIENCE_S)
    assert not got
    clock.advance(60_000)
    waiting.join(PATIENCE_S)
    assert got[0].allowed


def test_a_refund_from_another_thread_wakes_a_task() -> None:
    one, _ = limiter()
    taken = one.check("ada")

    async def run() -> Any:
        task = asyncio.ensure_future(one.aconsume("ada", timeout=None))
        await turns()
        threading.Thread(target=one.refund, args=("ada", taken)).start()
        return await task

    assert asyncio.run(run()).allowed


def test_close_ends_all_waiting() -> None:
    one, _ = limiter()
    one.check("ada")
    failures: list[BaseException] = []

    def wait() -> None:
        with pytest.raises(RuntimeError) as raised:
            one.consume("ada", timeout=None)
        failures.append(raised.value)

    async def run() -> None:
        tasks = [asyncio.ensure_future(one.aconsume("ada", timeout=None)) for _ in range(3)]
        await turns()
        one.close()
        failures.extend(await asyncio.gather(*tasks, return_exceptions=True))  # type: ignore[arg-type]

    thread = threading.Thread(target=wait)
    thread.start()
    until(lambda: is_waiting(thread))
    asyncio.run(run())
    thread.join(PATIENCE_S)
    assert [(type(failure), str(failure)) for failure in failures] == [
        (RuntimeError, "the limiter is closed, so no call can wait for it")
    ] * 4
    assert not one.allow("ada")


FORK = """
    import asyncio, os, threading, time
    import ratelimit
    from interpreter import is_waiting
    clock = ratelimit.ManualClock()
    limiter = ratelimit.Limiter("1/minute", clock=clock)
    limiter.check("ada")
    thread = threading.Thread(target=limiter.consume, args=("ada",), kwargs={"timeout": None})
    thread.start()
    while not is_waiting(thread):
        time.sleep(0.001)
    if not (child := os.fork()):
        # The thread that waits is only in the parent, so it does not stand before this call.
        clock.advance(60_000)
        assert limiter.consume("ada", timeout=5)
        os._exit(0)
    status = os.waitpid(child, 0)[1]
    clock.advance(60_000)
    thread.join(60)
    print(status, thread.is_alive())
"""


def test_a_child_does_not_wait_behind_the_threads_of_its_parent() -> None:
    assert said(FORK).splitlines()[0] == "0 False"


# In asyncio.


def test_twenty_tasks_get_their_permits_in_order() -> None:
    one, clock = limiter("bucket 1 + 1/s")
    order = []

    async def take(number: int) -> None:
        async with one.slot("ada", timeout=None):
            order.append(number)

    async def run() -> None:
        tasks = [asyncio.ensure_future(take(number)) for number in range(20)]
        for passed in range(20):
            await turns()
            assert order == list(range(passed + 1))
            clock.advance(1000)
        await asyncio.gather(*tasks)

    asyncio.run(run())


def test_a_large_cost_holds_those_behind_it() -> None:
    ten, clock = limiter("bucket 10 + 1/s")
    ten.check("ada", 10)
    order = []

    async def take(cost: int) -> None:
        assert await ten.aconsume("ada", cost, timeout=None)
        order.append(cost)

    async def run() -> None:
        tasks = [asyncio.ensure_future(take(cost)) for cost in (10, 1)]
        await turns()
        clock.advance(9_999)
        await turns()
        assert order == []
        clock.advance(1)
        await turns()
        assert order == [10]
        clock.advance(1_000)
        await asyncio.gather(*tasks)

    asyncio.run(run())
    assert order == [10, 1]


def test_a_cancel_in_the_turn_of_the_grant_takes_nothing() -> None:
    one, clock = limiter()
    one.check("ada")

    async def run() -> None:
        first, second = (asyncio.ensure_future(one.aconsume("ada", timeout=None)) for _ in range(2))
        await turns()
        # The task is woken, and cancelled before it runs.
        clock.advance(60_000)
        first.cancel()
        with pytest.raises(asyncio.CancelledError):
            await first
        assert (await second).allowed

    asyncio.run(run())


def test_a_timeout_of_the_caller_is_not_one_of_the_limiter() -> None:
    one = Limiter("1/day")
    one.check("ada")

    async def run() -> None:
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(one.aconsume("ada", timeout=None), 0.01)
        refused = await asyncio.wait_for(one.aconsume("ada", timeout=0.01), PATIENCE_S)
        assert refused.timed_out

    asyncio.run(run())


def test_event_loops_can_follow_each_other() -> None:
    one = Limiter("bucket 1 + 1/10ms")
    for _ in range(3):
        assert asyncio.run(one.aconsume("ada", timeout=PATIENCE_S))

    # A task that is left behind does not hold up those of the next event loop.
    stuck, clock = limiter()
    stuck.check("ada")
    loop = asyncio.new_event_loop()
    loop.set_exception_handler(lambda *_: None)
    left = loop.create_task(stuck.aconsume("ada", timeout=None))
    loop.run_until_complete(turns())
    loop.close()
    del left, loop
    gc.collect()
    clock.advance(60_000)
    assert asyncio.run(stuck.aconsume("ada", timeout=5)).allowed


def test_many_tasks_wait_with_one_timer() -> None:
    one = Limiter("1/day")
    one.check("ada")

    async def run() -> None:
        loop: Any = asyncio.get_running_loop()
        tasks = [asyncio.ensure_future(one.aconsume("ada", timeout=86_400 + n)) for n in range(5000)]
        await turns()
        assert len(loop._scheduled) == 1
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    asyncio.run(run())


def test_cancelled_waiters_free_their_memory() -> None:
    one = Limiter("sliding 1/day")
    one.check("ada")

    async def wait_and_cancel(count: int) -> None:
        tasks = [asyncio.ensure_future(one.aconsume("ada", timeout=None)) for _ in range(count)]
        await turns()
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def run() -> int:
        blocks = []
        for count in (100, 10_000):
            await wait_and_cancel(count)
            await turns()
            gc.collect()
            blocks.append(sys.getallocatedblocks())
        return blocks[1] - blocks[0]

    assert asyncio.run(run()) < 100


def test_too_many_waiters_are_an_error() -> None:
    one, _ = limiter(max_waiters=0)
    assert one.consume("ada", timeout=1)
    with pytest.raises(RuntimeError, match="too many calls wait: max_waiters is 0"):
        one.consume("ada", timeout=60)


def test_a_limiter_in_a_folder_waits_too(tmp_path: Path) -> None:
    shared = Limiter("bucket 1 + 1/10ms", name="all", path=tmp_path)

    async def run() -> list[Any]:
        return await asyncio.gather(*(shared.aconsume("ada", timeout=PATIENCE_S) for _ in range(5)))

    assert all(asyncio.run(run()))
    assert shared.consume("ada", timeout=PATIENCE_S)


# In trio.


def test_it_works_in_trio() -> None:
    one = Limiter("bucket 1 + 1/10ms")
    order = []

    async def take(number: int) -> None:
        async with one.slot("ada", timeout=PATIENCE_S):
            order.append(number)

    async def run() -> None:
        async with trio.open_nursery() as nursery:
            for number in range(10):
                nursery.start_soon(take, number)
                await trio.testing.wait_all_tasks_blocked()
        day = Limiter("1/day")
        day.check("ada")
        with trio.move_on_after(0.01) as scope:
            await day.aconsume("ada", timeout=None)
        assert scope.cancelled_caught
        assert (await day.aconsume("ada", timeout=0.01)).timed_out

    trio.run(run)
    assert order == list(range(10))
