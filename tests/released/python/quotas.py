"""Plans, true costs, lockouts and Redis through a client, as a program with strict types uses them."""

import asyncio

import ratelimit
from ratelimit import AllDecisions, Decision, Limiter, ManualClock, RedisThrough, SharedLimiter
from ratelimit.web import RateLimit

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
