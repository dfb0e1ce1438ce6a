"""Web limits take a limiter that many processes share, through every interface."""

import asyncio
from contextlib import ExitStack
from pathlib import Path
from typing import Any, cast
from unittest import mock

import pytest
from conftest import Redis
from interfaces import INTERFACES, Request, warns

import ratelimit
from ratelimit.web import RateLimit, RateLimitMiddleware


@pytest.mark.parametrize("interface", INTERFACES)
def test_a_limit_in_redis_counts_and_gives_back(interface: str, redis: Redis) -> None:
    ask = INTERFACES[interface]
    limiter = ratelimit.shared("2/366d", name=f"web-{interface}", store=redis.url)
    login = RateLimit(limiter, refund_if=range(200, 300))
    assert [ask([login], Request(status=status)).status for status in (200, 200, 401, 401, 200)] == [
        *[200, 200, 401, 401, 429]
    ]
    assert dict(ask([login], Request()).headers)["ratelimit-policy"].startswith(f'"web-{interface}";q=2;')
    # The inner limit refuses, so the outer one gives back.
    outer = ratelimit.shared("9/366d", name=f"outer-{interface}", store=redis.url)
    assert ask([RateLimit(outer), login], Request()).status == 429
    assert outer.remaining("192.0.2.1") == 9


@pytest.mark.parametrize("interface", INTERFACES)
def test_a_store_of_your_own_counts(interface: str) -> None:
    ask, counts = INTERFACES[interface], [0]

    def increment(*_: Any) -> int:
        counts[0] += 1
        return counts[0]

    async def increment_later(*hit: Any) -> int:
        await asyncio.sleep(0)
        return increment(*hit)

    is_async = interface in ("asgi", "fastapi")
    limiter = ratelimit.shared("2/day", name="own", store=increment_later if is_async else increment)
    limit = RateLimit(limiter)
    assert [ask([limit], Request()).status for _ in range(3)] == [200, 200, 429]
    assert ask([limit, RateLimit("0/day")], Request(peer="192.0.2.2")).status == 429


@pytest.mark.parametrize("options", [{"cost": 2}, {"refund_if": range(200, 300)}])
def test_a_store_that_only_counts_has_no_costs_and_refunds(options: dict[str, Any]) -> None:
    limiter = ratelimit.shared("2/day", name="own", store=lambda *hit: 1)
    with pytest.raises(
        ValueError, match=r"cannot be given, because the store of this limiter only counts.*increment function"
    ):
        RateLimit(limiter, **options)


@pytest.mark.parametrize("interface", INTERFACES)
@pytest.mark.parametrize("kind", ["memory", "folder", "redis"])
def test_the_texts_of_plans_count_in_the_store(
    interface: str, kind: str, redis: Redis, tmp_path: Path, caplog: Any
) -> None:
    store = {"memory": "memory://", "folder": tmp_path.as_uri(), "redis": redis.url}[kind]

    def worker(text: str) -> RateLimit:
        return RateLimit(lambda _: text, name=f"plans-{interface}", store=store)

    workers = [worker(text) for text in ("sliding 1/day", "sliding 1 per day", "sliding 2/day")]
    with warns(caplog):
        assert [INTERFACES[interface]([limit], Request()).status for limit in workers] == [200, 429, 200]


def test_plans_count_apart_in_a_store_of_your_own() -> None:
    counts: dict[str, int] = {}

    def increment(key: str, *_: int) -> int:
        counts[key] = counts.get(key, 0) + 1
        return counts[key]

    plans = iter(["2/day", "1/day", "2/day", "2/day"])
    limit = RateLimit(lambda _: next(plans), name="own", store=increment)
    assert [INTERFACES["wsgi"]([limit], Request()).status for _ in range(4)] == [200, 200, 200, 429]


def test_a_request_that_is_cancelled_during_its_rollback_takes_nothing(redis: Redis) -> None:
    outer, remote = ratelimit.Limiter("sliding 5/day"), ratelimit.shared("5/day", name="cancelled", store=redis.url)

    def cancel(_: Any) -> str:
        stack.enter_context(redis.stopped())
        cast(Any, asyncio.current_task()).cancel()
        return "ada"

    app = RateLimitMiddleware(lambda *_: pytest.fail("the request is denied"), "0/day", key=cancel)
    for limiter in (remote, outer):
        app = RateLimitMiddleware(app, RateLimit(limiter, key=lambda _: "ada"))
    with ExitStack() as stack, pytest.raises(asyncio.CancelledError):
        asyncio.run(app({"type": "http", "method": "GET", "path": "/", "headers": []}, None, None))
    assert (outer.remaining("ada"), remote.remaining("ada")) == (5, 5)


def test_the_acheck_of_a_subclass_is_awaited_even_in_memory() -> None:
    class Doubling(ratelimit.SharedLimiter):
        async def acheck(self, key: Any, cost: int = 1) -> ratelimit.Decision:
            return await super().acheck(key, 2 * cost)

    limit = RateLimit(Doubling("2/366d", name="doubling", store="memory://"))
    assert [INTERFACES["asgi"]([limit], Request()).status for _ in range(2)] == [200, 429]


@pytest.mark.parametrize("on_class", [False, True])
def test_a_patched_acheck_is_awaited_even_in_memory(on_class: bool) -> None:
    limiter = ratelimit.shared("5/366d", name="patched", store="memory://")
    limit = RateLimit(limiter)
    with mock.patch.object(type(limiter) if on_class else limiter, "acheck", return_value=limiter.peek("ada", 6)):
        assert INTERFACES["asgi"]([limit], Request()).status == 429
    assert INTERFACES["asgi"]([limit], Request()).status == 200


def test_a_single_limit_warns_of_its_own_duplicate_names(caplog: Any) -> None:
    with warns(caplog, "duplicate_policy_name"):
        assert INTERFACES["asgi"]([RateLimit("2/day; 9/366d", names=["Own", "own"])], Request()).status == 200


@pytest.mark.parametrize("interface", INTERFACES)
def test_a_limit_in_the_memory_store_follows_its_clock(interface: str, manual_clock: ratelimit.ManualClock) -> None:
    ask = INTERFACES[interface]
    for kind, limit in (("text", "1/month"), ("plan", lambda _: "1/month")):
        monthly = RateLimit(limit, name=f"clock-{kind}-{interface}", store="memory://", clock=manual_clock)
        assert [ask([monthly], Request()).status for _ in range(2)] == [200, 429]
        manual_clock.advance(31 * 86_400_000)
        assert ask([monthly], Request()).status == 200
