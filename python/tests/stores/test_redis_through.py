"""Redis through redis-py, plain and async."""

import asyncio
import pickle
import socket
import threading
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest.mock import MagicMock

import pytest
import trio
import trio.testing
from conftest import PATIENCE_S, Redis, eventually
from interpreter import said
from redis import Redis as Client
from redis.asyncio import Redis as AsyncClient

from ratelimit import Limiter, SharedLimiter, acheck_all, check_all, redis_through, shared
from ratelimit.web import RateLimit

LIMIT = "sliding 5/day"


def through(send: Callable[..., Any], limit: str = LIMIT, **options: Any) -> SharedLimiter:
    return shared(limit, name=uuid.uuid4().hex, store=redis_through(send), **options)


def direct(redis: Redis, limiter: SharedLimiter) -> SharedLimiter:
    return shared(limiter.policies, name=limiter.name, store=redis.url)


@pytest.mark.parametrize("limit", ["200/366d", "sliding 200/day", "bucket 200 + 1/day"])
def test_threads_tasks_and_the_address_have_one_total(redis: Redis, client: Client, limit: str) -> None:
    plain, key = through(client.execute_command, limit), ("ä", b"\xff")

    async def burst() -> list[Any]:
        async with AsyncClient.from_url(redis.url, decode_responses=True) as own:
            limiter = shared(limit, name=plain.name, store=redis_through(own.execute_command))
            # More than the client has connections.
            return await asyncio.gather(*(limiter.aconsume(key, timeout=PATIENCE_S) for _ in range(120)))

    with ThreadPoolExecutor(4) as pool:
        in_threads = pool.map(lambda limiter: limiter.check(key), [plain, direct(redis, plain)] * 60)
        decisions = [*asyncio.run(burst()), *in_threads]
    assert (sum(map(bool, decisions)), {decision.decided_by for decision in decisions}) == (200, {"store"})


def test_every_method_runs_the_client_in_the_thread_of_its_caller(client: Client) -> None:
    threads = set()
    limiter = through(lambda *words: threads.add(threading.get_ident()) or client.execute_command(*words))
    limiter.ready()
    decision = limiter.check("ada", 2)
    client.script_flush()
    assert (limiter.peek("ada").remaining, limiter.refund("ada", decision), limiter.remaining("ada")) == (2, 2, 5)
    assert [made.remaining for made in limiter.check_many(["ada", "bob", "ada"])] == [4, 4, 3]
    assert (limiter.reset("ada"), limiter.clear(), limiter.remaining("bob")) == (True, None, 5)
    assert (threads, limiter.stats().failed) == ({threading.get_ident()}, 0)


def test_a_waiter_is_woken_by_a_refund(redis: Redis) -> None:
    async def run() -> None:
        async with AsyncClient.from_url(redis.url) as own:
            limiter = through(lambda *words: own.execute_command(*words))
            held = await limiter.acheck("ada", 5)
            waiting = asyncio.gather(*(limiter.aconsume("ada", timeout=None) for _ in range(3)))
            assert not (await asyncio.wait([waiting], timeout=0.05))[0]
            await limiter.arefund("ada", held)
            assert (all(await waiting), await limiter.aremaining("ada")) == (True, 2)

    asyncio.run(run())


@pytest.mark.parametrize("end", ["cancelled", "deadline"])
def test_a_grant_that_nobody_gets_is_given_back(redis: Redis, client: Client, end: str) -> None:
    async def run() -> None:
        may_answer = asyncio.Event()

        async def slow(*words: str) -> Any:
            answer = client.execute_command(*words)
            await may_answer.wait()
            return answer

        first = through(client.execute_command)
        second = through(slow, on_store_error="deny", **{"deadline_ms": 50} if end == "deadline" else {})

        async def check_until_sent() -> Any:
            # A call that stalls for its whole deadline sends nothing.
            while True:
                result = await acheck_all((first, "ada"), (second, "ada"))
                await asyncio.sleep(0.005)
                if direct(redis, second).remaining("ada") < 5:
                    return result

        task = asyncio.ensure_future(check_until_sent())
        await eventually(lambda: direct(redis, second).remaining("ada") < 5)
        if end == "cancelled":
            task.cancel()
        await asyncio.wait([task])
        may_answer.set()
        assert task.cancelled() or not task.result()
        await eventually(lambda: [direct(redis, one).remaining("ada") for one in (first, second)] == [5, 5])
        await eventually(lambda: len(asyncio.all_tasks()) == 1)

    asyncio.run(run())


def test_trio_gives_back_after_a_cancellation(client: Client) -> None:
    answers = []

    async def run() -> None:
        async def send(*words: str) -> Any:
            scope.cancel()
            await has_left.wait()
            answers.append(client.execute_command(*words))
            return answers[-1]

        limiter, has_left = through(send), trio.Event()
        with trio.CancelScope() as scope:
            await limiter.acheck("ada")
        has_left.set()
        with trio.fail_after(PATIENCE_S):
            while len(answers) < 2:
                await trio.sleep(0.005)
        await trio.testing.wait_all_tasks_blocked(0.01)
        assert (len(answers), await limiter.aremaining("ada")) == (2, 5)

    trio.run(run)


def test_ctrl_c_gives_back_the_earlier_parts(redis: Redis, client: Client) -> None:
    def interrupted(*_: str) -> None:
        raise KeyboardInterrupt

    first = through(client.execute_command)
    with pytest.raises(KeyboardInterrupt):
        check_all((first, "ada"), (through(interrupted), "ada"))
    assert (first.stats().allowed, direct(redis, first).remaining("ada")) == (1, 5)


def test_a_call_without_a_turn_is_never_sent(client: Client) -> None:
    has_begun, may_answer, sent = threading.Event(), threading.Event(), []

    def slow(*words: str) -> Any:
        sent.append(words)
        has_begun.set()
        may_answer.wait(PATIENCE_S)
        return client.execute_command(*words)

    store = redis_through(slow, max_concurrency=1)
    limiter = shared(LIMIT, name="turns", store=store)

    async def run() -> None:
        assert (await shared(LIMIT, name="turns", store=store, deadline_ms=50).acheck("bob")).degraded
        may_answer.set()
        await eventually(lambda: len(asyncio.all_tasks()) == 1)

    with ThreadPoolExecutor() as pool:
        first = pool.submit(limiter.check, "ada")
        has_begun.wait(PATIENCE_S)
        asyncio.run(run())
    assert (first.result().degraded, len(sent), limiter.check("bob").remaining) == (False, 1, 4)


@pytest.mark.burst
def test_a_silent_shard_that_fills_the_slots_does_not_make_other_keys_fail_open(client: Client) -> None:
    async def send(*args: str) -> Any:
        if "silent" in args[3]:
            await asyncio.Event().wait()
        return client.execute_command(*args)

    async def run() -> None:
        limiter = shared(LIMIT, name="shards", store=redis_through(send), on_store_error="allow")
        await limiter.acheck("ada")
        hanging = [asyncio.ensure_future(limiter.acheck(f"silent-{number}")) for number in range(16)]
        await asyncio.sleep(0)
        deciders = [(await limiter.acheck("ada")).decided_by for _ in range(5)]
        await asyncio.gather(*hanging)
        assert "nobody" not in deciders
        assert "store" in deciders

    asyncio.run(run())


def test_failures_are_counted_and_logged(caplog: pytest.LogCaptureFixture) -> None:
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        dead = Client.from_url(f"redis://127.0.0.1:{reserved.getsockname()[1]}")
        limiter = through(dead.execute_command)
        assert ([limiter.allow("ada") for _ in range(7)], limiter.stats().failed) == ([True] * 5 + [False] * 2, 7)
        with pytest.raises(ConnectionError, match=r"through your client.*refused"):
            asyncio.run(limiter.aready(0))
    assert "ConnectionError" in caplog.text
    assert through(lambda *_: None).check("ada").degraded
    assert "returned NoneType, must return the client's answer" in caplog.text


@pytest.mark.parametrize("is_async", [False, True])
def test_a_charge_that_redis_py_could_not_connect_for_is_queued(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, is_async: bool
) -> None:
    # This error has none of the words of a refused connection.
    dead = (AsyncClient if is_async else Client).from_url(f"unix://{tmp_path}/missing")
    limiter = through(dead.execute_command)
    assert (asyncio.run(limiter.acharge("ada", 3)) if is_async else limiter.charge("ada", 3)).degraded
    limiter.close()
    assert "has not received 3 charged" in caplog.text


def test_the_same_error_from_the_applications_retry_proves_nothing(
    client: Client, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    dead = Client.from_url(f"unix://{tmp_path}/missing")

    def send_twice(*words: str) -> Any:
        client.execute_command(*words)
        return dead.execute_command(*words)

    limiter = through(send_twice)
    assert limiter.charge("ada", 3).degraded
    limiter.close()
    assert "may lack 3 charged" in caplog.text
    assert "has not received" not in caplog.text


@pytest.mark.parametrize(
    ("reply", "allowed"),
    [
        ("OOM command not allowed under OOM prevention.", 5),
        ("OOM no space left", 5),
        ("ERR This database has reached current Fixed plan limits. Please upgrade manually", 5),
        ("ERR max key size exceeded", 7),
    ],
)
def test_only_a_full_server_gets_the_local_fallback(client: Client, reply: str, allowed: int) -> None:
    limiter = through(lambda *_: client.eval("return redis.error_reply(ARGV[1])", 0, reply), on_store_error="allow")
    assert sum(limiter.allow("ada") for _ in range(7)) == allowed


def test_a_mock_is_a_failed_store(caplog: pytest.LogCaptureFixture) -> None:
    decision = through(MagicMock().execute_command, on_store_error="deny").check("ada")
    assert (decision.allowed, decision.degraded) == (False, True)
    assert "the function returned MagicMock" in caplog.text


def test_both_separators_give_one_storage_key(redis: Redis, client: Client) -> None:
    limiter = through(client.execute_command, "sliding 5/hour,sliding 9/day")
    assert limiter.check("ada")
    assert shared("sliding 5/hour; sliding 9/day", name=limiter.name, store=redis.url).remaining("ada") == 4


def test_mistakes_raise_and_say_what_to_write(redis: Redis, client: Any) -> None:
    own, near = AsyncClient.from_url(redis.url), Limiter(LIMIT)
    for limiter in (through(own.execute_command), through(lambda *words: own.execute_command(*words))):
        # More often than a store may fail before it is skipped.
        for _ in range(7):
            with pytest.raises(TypeError, match=r"await limiter\.acheck"):
                check_all((near, "ada"), (limiter, "ada"))
    with pytest.raises(TypeError, match="store is an async function"):
        RateLimit(limiter).wsgi(lambda *_: [])
    with pytest.raises(TypeError, match="cannot pickle this limiter"):
        pickle.dumps(limiter)
    for wrong in (lambda: redis_through(client), lambda: shared(LIMIT, name="a", store=client)):
        with pytest.raises(TypeError, match=r"client\.execute_command"):
            wrong()
    with pytest.raises(ValueError, match="max_concurrency is 0"):
        redis_through(client.execute_command, max_concurrency=0)


def test_green_threads_take_turns_and_a_fork_goes_on(redis: Redis) -> None:
    program = f"""
        from gevent import monkey; monkey.patch_all()
        import gevent, os, ratelimit, redis
        store = ratelimit.redis_through(redis.Redis.from_url("{redis.url}").execute_command)
        limiter = ratelimit.shared("sliding 2/day", name="green", store=store)
        made = gevent.joinall([gevent.spawn(limiter.consume, number % 120, timeout=60) for number in range(250)])
        if not (child := os.fork()):
            os._exit(limiter.with_limits("sliding 9/day").check(0).remaining)
        print(sum(bool(one.get()) for one in made), os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    """
    assert said(program) == "240 6\n"


def test_overlapping_green_threads_leave_no_wake_up_tokens(redis: Redis) -> None:
    program = f"""
        from gevent import monkey; monkey.patch_all()
        import gevent, ratelimit, redis
        from ratelimit._waiting.green import groups
        client = redis.Redis.from_url("{redis.url}")
        def send(*command):
            gevent.sleep(0.001)
            return client.execute_command(*command)
        limiter = ratelimit.shared("9999/day", name="tokens", store=ratelimit.redis_through(send), deadline_ms=60_000)
        left = []
        def work(key):
            assert all(limiter.check(key).decided_by == "store" for _ in range(50))
            # The other greenlets are still in a call, which keeps the group alive.
            left.extend(len(group.notifier.take()) for group in groups.values())
        gevent.joinall([gevent.spawn(work, key) for key in range(8)], raise_error=True)
        print(left[0])
    """
    assert int(said(program)) <= 16


def test_a_plain_view_of_django_undoes_a_limit_with_an_async_client(redis: Redis) -> None:
    program = f"""
        import asyncio, django, ratelimit, redis.asyncio
        from django.conf import settings
        from django.test import AsyncClient
        from django.urls import path
        from ratelimit.testing import clear_limits
        from ratelimit.web import RateLimit
        own = redis.asyncio.Redis.from_url("{redis.url}")
        store = ratelimit.redis_through(own.execute_command)
        outer = RateLimit("{LIMIT}", key=lambda _: "ada", name="django", store=store)
        middleware = ["ratelimit.web.django.RateLimitMiddleware"]
        settings.configure(ROOT_URLCONF=__name__, RATELIMIT=outer, MIDDLEWARE=middleware)
        django.setup()
        urlpatterns = [path("", RateLimit("0/day").django(lambda _: None))]
        async def run():
            async with own:
                response = await AsyncClient().get("/")
                print(response.status_code, outer.limiter.stats().allowed, await outer.limiter.aremaining("ada"))
        asyncio.run(run())
        clear_limits()
    """
    assert said(program).startswith("429 1 5\nnot_cleared")


def test_limiters_that_are_made_for_each_request_count_together_while_the_store_has_failed() -> None:
    def refuse(*words: str) -> str:
        raise ConnectionError("refused")

    store = redis_through(refuse)
    assert sum(shared(LIMIT, name="api", store=store, on_store_error="local").allow("ada") for _ in range(9)) == 5


def test_a_slow_client_keeps_the_limit_with_an_event_loop_per_call(client: Client) -> None:
    async def send(*args: str) -> Any:
        await asyncio.sleep(0.05)
        return client.execute_command(*args)

    limiter = through(send, deadline_ms=10, on_store_error="allow")
    # The first timeout opens the circuit breaker for a second.
    assert not all(asyncio.run(asyncio.sleep(0.01)) or asyncio.run(limiter.acheck("ada")) for _ in range(1000))
