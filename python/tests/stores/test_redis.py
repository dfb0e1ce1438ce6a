"""Limits that several processes share in a real Redis server."""

import asyncio
import re
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import pytest
import redis_server
import trio
from conftest import Redis, eventually
from interpreter import said
from redis import Redis as Client

import ratelimit
from ratelimit import SharedLimiter

# Nothing comes back while a test runs.
LIMIT = "bucket 600 + 1/366d"


def shared(redis: Redis, name: str, limit: str = "5/366d; sliding 100/366d", **options: Any) -> SharedLimiter:
    return ratelimit.shared(limit, name=name, store=redis.url, **options)


@contextmanager
def writes_paused(client: Client) -> Iterator[None]:
    client.client_pause(60_000, all=False)
    try:
        yield
    finally:
        client.client_unpause()


async def until_a_write_arrives(client: Client) -> None:
    await eventually(lambda: client.info("clients")["blocked_clients"] > 0)


def test_processes_together_take_exactly_the_limit(redis: Redis) -> None:
    program = f"""
        import asyncio
        import ratelimit
        limiter = ratelimit.shared("{LIMIT}", name="all", store="{redis.url}")
        async def run():
            return await asyncio.gather(*(limiter.acheck("ada") for _ in range(200)))
        print(sum(map(bool, asyncio.run(run()))) + sum(limiter.allow("ada") for _ in range(100)))
    """
    with ThreadPoolExecutor(4) as pool:
        assert sum(map(int, pool.map(said, [program] * 4))) == 600


def test_every_method_blocks_or_is_awaited(redis: Redis) -> None:
    limiter = shared(redis, "methods")
    decision = limiter.check(("ada", b"x"), cost=2)
    assert (decision.remaining, decision.degraded, limiter.remaining(("ada", b"x"))) == (3, False, 3)
    assert (limiter.peek("bob").remaining, limiter.refund(("ada", b"x"), decision)) == (4, 2)
    assert (limiter.reset(("ada", b"x")), limiter.reset("bob"), limiter.allow("eve")) == (True, False, True)
    limiter.clear()

    async def run() -> None:
        decision = await limiter.acheck("eve", 2)
        assert (decision.remaining, await limiter.aremaining("eve")) == (3, 3)
        assert ((await limiter.apeek("eve")).remaining, await limiter.arefund("eve", decision)) == (2, 2)
        assert (await limiter.areset("eve"), await limiter.areset("eve")) == (True, False)
        await limiter.aclear()

    asyncio.run(run())
    asyncio.run(run())
    trio.run(run)
    assert limiter.stats().allowed == 5
    with pytest.raises(ValueError, match="cost is 0"):
        limiter.check("ada", 0)


def test_it_works_after_a_fork(redis: Redis) -> None:
    program = f"""
        import os
        import ratelimit
        limiter = ratelimit.shared("5/366d", name="fork", store="{redis.url}")
        limiter.check("ada")
        if not (child := os.fork()):
            os._exit(limiter.check("ada").remaining)
        print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), limiter.check("ada").remaining)
    """
    assert said(program) == "3 2\n"


def test_what_a_cancelled_task_would_get_is_given_back(redis: Redis, client: Client) -> None:
    limiter = shared(redis, "cancelled", "5/366d")
    assert limiter.remaining("ada") == 5

    async def run() -> None:
        with writes_paused(client):
            tasks = [asyncio.ensure_future(limiter.acheck("ada")) for _ in range(3)]
            await until_a_write_arrives(client)
            tasks[0].cancel()
            tasks[1].cancel()
        assert (await tasks[2]).allowed
        await asyncio.wait(tasks)
        assert [task.cancelled() for task in tasks] == [True, True, False]

    asyncio.run(run())
    asyncio.run(eventually(lambda: limiter.remaining("ada") == 4))


def test_other_threads_run_while_a_call_waits(redis: Redis, client: Client) -> None:
    limiter = shared(redis, "threads")
    limiter.check("ada")
    with writes_paused(client):
        waiting = threading.Thread(target=limiter.check, args=("ada",))
        waiting.start()
        asyncio.run(until_a_write_arrives(client))
        assert waiting.is_alive()
    waiting.join(60)
    assert limiter.remaining("ada") == 3


def test_a_server_that_does_not_answer_is_not_waited_for(own_redis: Redis, caplog: pytest.LogCaptureFixture) -> None:
    limiter = shared(own_redis, "late", deadline_ms=20, on_store_error="allow")
    with own_redis.stopped():
        decision = limiter.check("ada")
    assert (decision.allowed, decision.degraded) == (True, True)
    assert "no answer after 20 ms" in caplog.text


def test_an_evicting_server_is_reported_once(redis: Redis, client: Client, caplog: pytest.LogCaptureFixture) -> None:
    settings = [("0", "allkeys-lru"), ("1gb", "noeviction"), ("1gb", "volatile-lru"), ("1gb", "volatile-ttl")]
    with client.monitor() as monitor:
        for database, (maxmemory, policy) in enumerate(settings, 1):
            client.config_set("maxmemory", maxmemory, "maxmemory-policy", policy)
            assert not ratelimit.shared("5/day", name="evicted", store=f"{redis.url}/{database}").check("ada").degraded
            next(seen for seen in monitor.listen() if (seen["command"], seen["db"]) == ("INFO memory", database))
    client.config_set("maxmemory", "0", "maxmemory-policy", "noeviction")
    # The warning about another server marks the end of those about the first.
    with redis_server.running("--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lfu") as other:
        limiter = ratelimit.shared("5/day", name="evicted", store=other.url)
        limiter.check("ada")
        asyncio.run(eventually(lambda: "allkeys-lfu" in caplog.text))
    assert re.findall(r"has maxmemory-policy (\S+),", caplog.text) == ["volatile-lru", "allkeys-lfu"]


@pytest.mark.usefixtures("redis")
def test_a_server_that_denies_time_to_scripts_is_a_failed_store() -> None:
    with redis_server.running("--user", "default", "on", "nopass", "~*", "+@all", "-time") as server:
        limiter = ratelimit.shared("sliding 5/day", name="timeless", store=server.url, on_store_error="allow")
        decisions = [limiter.check("ada") for _ in range(7)]
    assert [(decision.allowed, decision.degraded) for decision in decisions] == [(True, True)] * 7


def test_a_wrong_address_says_what_to_write() -> None:
    with pytest.raises(ValueError, match="redis://"):
        ratelimit.shared("5/minute", name="a", store="http://localhost")


def test_a_call_at_the_end_of_the_interpreter_has_an_answer(redis: Redis) -> None:
    program = f"""
        import asyncio, atexit
        atexit.register(lambda: print(limiter.check("ada").remaining))
        import ratelimit
        limiter = ratelimit.shared("5/366d", name="end", store="{redis.url}")
        async def run():
            # Their answers can come when the interpreter has ended.
            tasks = [asyncio.ensure_future(limiter.acheck("bob")) for _ in range(50)]
            await asyncio.sleep(0)
        asyncio.run(run())
    """
    assert said(program) == "4\n"
