"""`settle` and `cancel` on the result of `check_all`, and decisions that travel to another process."""

import asyncio
import copy
import json
import pickle
import sys
import threading
import uuid
from typing import Any

import pytest
import trio
from conftest import Redis, eventually
from interpreter import said
from redis import Redis as Client
from redis.asyncio import Redis as AsyncClient

from ratelimit import (
    Decision,
    Limiter,
    SharedLimiter,
    acheck_all,
    aconsume_all,
    check_all,
    consume_all,
    redis_through,
    shared,
)

DAILY = "sliding 10000/day"


def in_store(store: Any, policy: str = DAILY) -> SharedLimiter:
    return shared(policy, name=uuid.uuid4().hex, store=store)


@pytest.mark.parametrize("store", ["memory", "redis", "through"])
def test_a_part_is_settled_once(store: str, redis: Redis, client: Client) -> None:
    stores = {"memory": "memory://", "redis": redis.url, "through": redis_through(client.execute_command)}
    tokens = in_store(stores[store], "bucket 10000 + 1/day")
    tokens.check("ada", 6000)
    held = consume_all((tokens, "ada", 4000), timeout=60)
    assert (held.settle(tokens, 500), held.settle(tokens, 500), held.cancel()) == (-3500, 0, 0)
    assert tokens.remaining("ada") == 3500

    async def run() -> tuple[int, ...]:
        held = await aconsume_all((tokens, "ada", 1000), timeout=60)
        return await held.asettle(tokens, 1500), await held.asettle(tokens, 0), await held.acancel()

    assert asyncio.run(run()) == trio.run(run) == (500, 0, 0)
    assert tokens.remaining("ada") == 500


def test_settle_closes_the_parts_of_its_limiter_and_cancel_the_rest() -> None:
    calls, tokens, buffer = Limiter(DAILY), Limiter(DAILY), bytearray(b"bob")
    held = check_all((tokens, "ada", 100), (calls, "ada"), (tokens, ("team", buffer), 200))
    buffer[:] = b"eve"
    assert (held.settle(tokens, 10), held.cancel()) == (-280, -1)
    assert [tokens.remaining("ada"), tokens.remaining(("team", "bob")), calls.remaining("ada")] == [9990, 9990, 10000]


def test_a_buffer_may_be_reused_while_the_call_waits(redis: Redis) -> None:
    async def run() -> int:
        call = asyncio.ensure_future(acheck_all((tokens, buffer, 100)))
        with redis.stopped():
            await asyncio.sleep(0)
            buffer[:] = b"eve"
        return await (await call).acancel()

    tokens, buffer = in_store(redis.url), bytearray(b"bob")
    assert (asyncio.run(run()), tokens.remaining("bob")) == (-100, 10000)


def test_a_denial_has_no_open_parts() -> None:
    tokens = Limiter(DAILY)
    tokens.check("ada", 9000)
    denied = check_all((tokens, "ada", 4000))
    assert (denied.settle(tokens, 500), denied.cancel(), tokens.remaining("ada")) == (0, 0, 1000)


def test_an_equal_view_settles_even_after_the_cache_has_dropped_it() -> None:
    tokens = Limiter(DAILY)
    first = tokens.with_limits("sliding 9000/day")
    for permits in range(5000):
        tokens.with_limits(f"sliding {permits}/day")
    second = tokens.with_limits("sliding 9000/day")
    held = check_all((first, "ada", 4000), (second, "team", 4000), (tokens, "bob", 4000))
    assert (first is second, held.settle(second, 100)) == (False, -7800)
    assert [tokens.usage(key)[0].used for key in ("ada", "team", "bob")] == [100, 100, 4000]


def test_a_wrong_argument_is_malformed_and_closes_nothing() -> None:
    tokens = Limiter(DAILY)
    held = check_all((tokens, "ada", 4000))
    wrong: list[Any] = [(tokens, cost, "cost") for cost in (-1, 2**32, 1.0, True, None)]
    wrong += [(other, 1, "limiter") for other in (Limiter(DAILY), tokens.with_limits("sliding 7/day"), "ada")]
    for limiter, cost, field in wrong:
        with pytest.raises((ValueError, TypeError), match=f"^{field} is .*, must be") as raised:
            held.settle(limiter, cost)
        assert vars(raised.value) == {"code": 8, "name": "malformed", "field": field, "offset": None}
    assert held.cancel() == -4000


def test_a_blocking_call_over_an_async_client_closes_nothing(redis: Redis) -> None:
    async def run() -> None:
        async with AsyncClient.from_url(redis.url) as client:
            held = await acheck_all((in_store(redis_through(client.execute_command)), "ada", 4000))
            with pytest.raises(TypeError, match="is async"):
                held.cancel()
            assert await held.acancel() == -4000

    asyncio.run(run())


def test_a_store_that_cannot_refund_does_not_stop_the_other_parts(redis: Redis) -> None:
    tokens, counter = in_store(redis.url), shared("5/day", name="own", store=lambda *_: 1)
    for cancel in (lambda held: held.cancel(), lambda held: asyncio.run(held.acancel())):
        held = check_all((tokens, "ada", 4000), (counter, "ada"))
        with pytest.raises(ValueError, match="built-in stores"):
            cancel(held)
        assert (tokens.remaining("ada"), held.cancel()) == (10000, 0)


def test_only_a_shallow_copy_has_the_open_parts() -> None:
    tokens = Limiter(DAILY)
    held = check_all((tokens, "ada", 4000))
    assert list(vars(held)) == ["decisions", "refusal", "index"]
    for other in (pickle.loads(pickle.dumps(held)), copy.deepcopy(held)):
        assert (other, other.settle(tokens, 1), other.cancel()) == (held, 0, 0)
    assert (copy.copy(held).cancel(), held.cancel()) == (-4000, 0)


def test_of_concurrent_threads_one_settles() -> None:
    tokens = Limiter(DAILY)
    results = [check_all((tokens, "ada")) for _ in range(3000)]
    start, interval = threading.Barrier(4), sys.getswitchinterval()

    def settle() -> None:
        start.wait()
        for held in results:
            held.settle(tokens, 2)

    threads = [threading.Thread(target=settle) for _ in range(start.parties)]
    sys.setswitchinterval(1e-6)
    try:
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    finally:
        sys.setswitchinterval(interval)
    assert tokens.remaining("ada") == 4000


@pytest.mark.parametrize("loop", ["asyncio", "trio"])
def test_a_cancelled_task_still_settles_every_part(loop: str, client: Client) -> None:
    # With one slot, the second part is not yet sent when the task is cancelled.
    tokens = in_store(redis_through(client.execute_command, max_concurrency=1))
    held = check_all((tokens, "ada", 4000), (tokens, "bob", 4000))
    watcher = shared(DAILY, name=tokens.name, store=redis_through(client.execute_command))

    def is_refunded() -> bool:
        return watcher.remaining("ada") == watcher.remaining("bob") == 10000

    async def in_asyncio() -> None:
        task = asyncio.ensure_future(held.acancel())
        await asyncio.sleep(0)
        assert task.cancel()
        await eventually(is_refunded)

    async def in_trio() -> None:
        with trio.CancelScope() as scope:
            scope.cancel()
            await held.acancel()
        with trio.fail_after(60):
            while not is_refunded():
                await trio.sleep(0.005)

    asyncio.run(in_asyncio()) if loop == "asyncio" else trio.run(in_trio)
    assert held.cancel() == 0


def test_json_keeps_every_field_of_a_decision() -> None:
    numbers: Any = {"policy": 1, "limit": 2, "remaining": 3, "cost": 4, "reset_after_ms": 5, "at_ms": 2**52 - 1}
    flags: Any = {"degraded": True, "timed_out": True, "blocked": True, "decided_by": "local"}
    for fields in ({"retry_after_ms": 6}, {"retry_after_ms": None, **flags}):
        decision = Decision(kind="denied", **numbers, **fields)
        assert Decision(**json.loads(json.dumps(decision.to_dict()))) == decision
        assert pickle.loads(pickle.dumps(decision)) == decision


def test_another_process_settles_and_refunds_decisions(redis: Redis) -> None:
    tokens = shared("sliding 10000/day", name=uuid.uuid4().hex, store=redis.url)
    program = f"""
        import json, pickle, ratelimit
        tokens, pickled = pickle.loads({pickle.dumps((tokens, tokens.check("ada", 1000)))!r})
        decision = ratelimit.Decision(**json.loads({json.dumps(tokens.check("ada", 4000).to_dict())!r}))
        print(tokens.settle("ada", decision, 500), tokens.refund("ada", pickled))
    """
    assert (said(program), tokens.remaining("ada")) == ("-3500 1000\n", 9500)
