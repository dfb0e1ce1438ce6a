"""Plans, true costs, lockouts, calendars and usage."""

import asyncio
import json

import ratelimit
from ratelimit import AllDecisions, Decision, Limiter, ManualClock, RedisThrough, SharedLimiter, Usage, shared
from ratelimit.web import RateLimit
from typing_extensions import assert_type


def plans_and_costs() -> None:
    """Plans, true costs, lockouts and Redis through a client, as a program with strict types uses them."""
    near: Limiter = Limiter("sliding 5/day", clock=ManualClock(), lockout_ms=1000).with_limits("sliding 50/day")
    far: SharedLimiter = ratelimit.shared("sliding 5/day", name="quotas", store="memory://", lockout_ms=1000)
    far = far.with_limits([ratelimit.Policy("sliding 50/day")])

    for limiter in (near, far):
        held: Decision = limiter.charge(key="ada", cost=10)
        assert limiter.settle(key="ada", decision=held, cost=4) == -6
        assert limiter.block(key="bob", seconds=3600.5).blocked
        assert limiter.block(key="eve", ms=3_600_000).blocked

    held = near.charge_at(key="ada", now_ms=0, cost=1)
    assert near.settle_at(key="ada", decision=held, now_ms=0, cost=2) == 1
    assert near.block_at(key="joe", now_ms=0, ms=5).retry_after_ms == 5

    got: AllDecisions = ratelimit.check_all((near, "ada"), (far, "ada", 2))
    assert got and got.allowed and got.decisions[1].cost == 2
    got = ratelimit.consume_all((near, "ada"), (far, "bob"), timeout=0.5)
    assert got.index == 1 and got.refusal is not None and got.refusal.blocked

    async def awaited() -> None:
        assert await far.asettle(key="ada", decision=await far.acharge(key="ada", cost=3), cost=0) == -3
        assert (await far.ablock(key="bob", seconds=1)).blocked
        assert await ratelimit.acheck_all((near, "ada"), (far, "ada"))
        assert await ratelimit.aconsume_all((near, "ada"), (far, "ada"), timeout=None)

    @ratelimit.limit("5/minute", lockout_ms=1000)
    @ratelimit.limit(near)
    @ratelimit.limit(lambda plan: far.with_limits(plan), key="ada")
    def decorated(plan: str) -> str:
        return plan

    asyncio.run(awaited())
    assert decorated("sliding 90/day")
    ratelimit.fixed_window(5, per_seconds=60, lockout_ms=1000)
    ratelimit.sliding_window(5, per_seconds=60, lockout_ms=1000)
    ratelimit.token_bucket(5, refill_per_second=1, lockout_ms=1000)
    store: RedisThrough = ratelimit.redis_through(lambda *words: "", max_concurrency=4)
    ratelimit.shared("5/minute", name="through", store=store)
    RateLimit("5/minute", name="login", store=store, lockout_ms=1000)
    RateLimit(lambda request: far.with_limits(request.limits))


def bucket_views() -> None:
    """Views that give a token bucket another capacity and rate."""
    clock = ManualClock()
    slow = Limiter("bucket 10 + 1/second", clock=clock)
    fast = slow.with_limits("bucket 1000 + 100/second")
    assert slow.check("ada", cost=10).allowed
    assert fast.remaining("ada") == 990
    clock.advance(100)
    assert (slow.remaining("ada"), fast.remaining("ada")) == (0, 1000)

    stored = shared("bucket 10 + 1/day", name="buckets", store="memory://")
    assert stored.check("ada", cost=2).allowed
    for capacity, remaining in [(1000, 998), (5, 3), (0, 0)]:
        assert stored.with_limits(f"bucket {capacity} + 1/hour").remaining("ada") == remaining


def settling() -> None:
    """Settling once, decisions as JSON, and decorators that wait."""
    tokens = Limiter("bucket 10000 + 1/day")
    held = ratelimit.check_all((tokens, "ada", 4000))
    assert assert_type(held.settle(limiter=tokens, cost=500), int) == -3500
    assert assert_type(held.cancel(), int) == 0
    assert assert_type(asyncio.run(held.asettle(limiter=tokens, cost=500)), int) == 0
    assert assert_type(asyncio.run(held.acancel()), int) == 0

    assert Decision(**json.loads(json.dumps(held.decisions[0].to_dict()))) == held.decisions[0]

    @ratelimit.limit("5/second", timeout=1.5)
    @tokens.limit(timeout=None)
    def double(number: int) -> int:
        return 2 * number

    assert assert_type(double(2), int) == 4


def usage() -> None:
    """Calendar and stepped policies, and usage."""
    api = Limiter("sliding 1000000/day by minute; 10000/month from day 15 in UTC+05:30")
    step: str | None = api.policies[0].step
    period: str | None = api.policies[1].period
    assert (step, period) == ("minute", "month from day 15 in UTC+05:30")

    stored = shared("10000/month", name="usage", store="memory://")
    items: tuple[Usage, ...] = api.usage("acme") + api.usage_at("acme", 0) + stored.usage("acme")
    for item in items + asyncio.run(api.ausage("acme")) + asyncio.run(stored.ausage("acme")):
        assert_type([item.policy, item.limit, item.used, item.remaining, item.reset_after_ms], list[int])
        assert_type(item.reset_after, float)
        assert_type(item.blocked, bool)


if __name__ == "__main__":
    plans_and_costs()
    bucket_views()
    settling()
    usage()
