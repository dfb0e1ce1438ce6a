"""Limiters, decisions and policies of the package `ratelimit-rs`, with each argument and attribute.

Type checkers read the programs in this directory, and they run: a change that breaks users breaks them too.
"""

import asyncio
import pickle
from typing import Any, Literal

import numpy as np
from numpy.typing import NDArray
from opentelemetry.metrics import get_meter
from ratelimit import (
    DEFAULT_MAX_IDENTITIES,
    KINDS,
    NEVER,
    Cluster,
    Decision,
    DecisionArrays,
    Decisions,
    Guard,
    Key,
    Kind,
    Limiter,
    ManualClock,
    Policy,
    RateLimited,
    RateLimitException,
    SharedLimiter,
    Stats,
    __version__,
    fixed_window,
    limit,
    limits,
    rate_limited,
    shared,
    sleep_and_retry,
    sliding_window,
    token_bucket,
)
from ratelimit.metrics import opentelemetry, prometheus
from ratelimit.testing import ManualClock as SameClock
from ratelimit.testing.plugin import manual_clock
from typing_extensions import assert_type


def policies() -> None:
    """Makes policies and limiters with every argument."""
    window = Policy.fixed_window(limit=5, per_seconds=60)
    assert window == Policy.fixed_window(5, window_ms=60_000) == Policy("5/minute")
    log = Policy.sliding_window(limit=5, per_seconds=60)
    assert log == Policy.sliding_window(5, window_ms=60_000)
    bucket = Policy.token_bucket(capacity=5, refill_per_second=1)
    assert bucket == Policy.token_bucket(5, refill=1, refill_period_ms=1_000)
    assert_type(window.algorithm, Literal["fixed_window", "token_bucket", "sliding_window"])
    assert_type(window.refill, int | None)
    assert (bucket.algorithm, bucket.limit, bucket.window_ms, bucket.refill) == ("token_bucket", 5, 1_000, 1)
    assert pickle.loads(pickle.dumps(window)) == window and len({window, log, bucket}) == 3
    assert str(bucket) == "bucket 5 + 1/second"

    clock = ManualClock(now_ms=5)
    clock.set(now_ms=6)
    clock.advance(ms=1)
    assert clock.now_ms == 7 and SameClock is ManualClock and callable(manual_clock)
    made = [
        Limiter("5/minute", max_identities=10, clock=clock),
        Limiter(window),
        Limiter([window, log, bucket]),
        fixed_window(limit=5, per_seconds=60, max_identities=10, clock=clock),
        fixed_window(5, window_ms=60_000),
        sliding_window(limit=5, per_seconds=60, max_identities=10, clock=clock),
        sliding_window(5, window_ms=60_000),
        token_bucket(capacity=5, refill_per_second=1, max_identities=10, clock=clock),
        token_bucket(5, refill=1, refill_period_ms=1_000),
    ]
    assert_type(made[2].policies, tuple[Policy, ...])
    assert made[2].policies == (window, log, bucket)
    assert (made[0].max_identities, made[1].max_identities) == (10, DEFAULT_MAX_IDENTITIES)


def decisions() -> None:
    """Calls every method of a limiter, and reads every attribute of its answers."""
    limiter = Limiter("5/minute", clock=ManualClock(60_000))
    keys: list[Key] = ["ada", b"ada", bytearray(b"x"), memoryview(b"y"), ("ada", b"login")]
    assert_type(limiter.check_many(keys=keys, cost=1), Decisions)
    many = limiter.check_many(keys)
    assert_type(many[0], Decision)
    assert_type(many[:2], list[Decision])
    assert len(many) == 5 and list(many) == many
    names: NDArray[np.bytes_] = np.array([b"bob"])
    arrays = limiter.check_many(keys=names, cost=1)
    assert_type(arrays, DecisionArrays)
    assert_type(arrays.allowed, NDArray[np.bool_])
    assert len(arrays) == 1 and arrays.cost == 1 and arrays.retry_after_ms[0] != NEVER
    for array in (arrays.kind, arrays.policy, arrays.limit, arrays.remaining, arrays.reset_after_ms, arrays.at_ms):
        assert len(array) == 1

    limiter.clear()
    decision = limiter.check(key="ada", cost=1)
    limiter.check_at(key="ada", now_ms=60_000, cost=1)
    assert_type(limiter.allow(key="ada", cost=1), bool)
    limiter.peek(key="ada", cost=1)
    limiter.peek_at(key="ada", now_ms=60_000, cost=1)
    assert limiter.remaining(key="ada") == limiter.remaining_at(key="ada", now_ms=60_000) == 2
    assert limiter.refund(key="ada", decision=decision) == 1
    assert limiter.refund_at(key="ada", decision=decision, now_ms=60_000) == 1
    assert limiter.reset(key="ada") and limiter.sweep() == limiter.sweep_at(now_ms=60_000) == 0
    assert len(limiter) == 0 and limiter

    stats = limiter.stats()
    assert_type(stats, Stats)
    assert stats == (stats.allowed, stats.denied, stats.saturated, stats.exceeds_limit)
    assert_type(decision.kind, Kind)
    assert KINDS == ("allowed", "denied", "saturated", "exceeds_limit") and decision.kind in KINDS
    same = Decision(
        kind=decision.kind,
        policy=decision.policy,
        limit=decision.limit,
        remaining=decision.remaining,
        cost=decision.cost,
        reset_after_ms=decision.reset_after_ms,
        retry_after_ms=decision.retry_after_ms,
        at_ms=decision.at_ms,
    )
    assert decision and decision.allowed and decision == same and hash(decision) == hash(same)
    assert_type(decision.retry_after, float | None)
    assert (decision.retry_after, decision.reset_after) == (0.0, 60.0)
    assert pickle.loads(pickle.dumps(decision)) == decision
    match decision:
        case Decision(kind, remaining, retry_after, reset_after):
            assert (kind, remaining, retry_after, reset_after) == ("allowed", 4, 0.0, 60.0)


def errors() -> None:
    """Wrong values and wrong types."""
    for wrong in ("5", "5/0s"):
        try:
            Limiter(wrong)
        except ValueError as error:
            assert "at offset" in str(error)
        else:
            raise AssertionError(wrong)
    try:
        Limiter("5/s").check(1.5)  # type: ignore[arg-type]
    except TypeError:
        return
    raise AssertionError("a key of a wrong type")


def guards() -> None:
    """The forms that raise."""
    limiter = Limiter("2/hour")
    guard = limiter.guard(key="ada", cost=1)
    assert_type(guard, Guard)
    with guard as decision:
        assert_type(decision, Decision)

    async def enter() -> None:
        async with limiter.guard("ada"):
            return

    asyncio.run(enter())

    @limiter.limit(key=lambda user: user, cost=lambda user: 1)
    def greet(user: str) -> str:
        return user

    @limit("1/hour", key="all", cost=1, max_identities=10, clock=ManualClock())
    def send() -> int:
        return 5

    assert_type(send(), int)
    try:
        greet("ada")
    except RateLimited as refused:
        assert refused.key == "ada" and refused.retry_after == refused.decision.retry_after
    else:
        raise AssertionError("the third call is refused")


def older() -> None:
    """The names of the older package `ratelimit`."""

    @sleep_and_retry
    @limits(calls=2, period=900, clock=lambda: 5.0, raise_on_limit=True)
    def call() -> int:
        return 5

    assert call() == 5 and rate_limited is limits
    assert RateLimitException("too many calls", 5.0).period_remaining == 5.0


def metrics() -> None:
    """Names that dashboards use."""
    limiters = {"api": Limiter("5/minute")}
    collector = prometheus.LimiterCollector(limiters)
    names = [metric.name for metric in collector.collect()]
    assert names[:3] == ["ratelimit_decisions", "ratelimit_identities", "ratelimit_max_identities"]
    opentelemetry.observe(limiters, meter=get_meter("released"))


def waiting() -> None:
    """Calls that wait."""
    limiter = Limiter("9/minute", max_waiters=10)
    decision = limiter.consume(key="ada", cost=1, timeout=5)
    assert_type(decision, Decision)
    assert decision and not decision.timed_out and not decision.degraded

    async def run() -> None:
        assert_type(await limiter.aconsume(key="ada", cost=1, timeout=None), Decision)
        async with limiter.slot(key="ada", cost=1, timeout=0.5) as taken:
            assert_type(taken, Decision)

    asyncio.run(run())
    with limiter.slot("ada", timeout=5):
        limiter.close()


def saving() -> None:
    """A limiter is saved and restored."""
    limiter, later = Limiter("sliding 1/day"), Limiter("sliding 1/day")
    limiter.check("ada")
    later.restore(assert_type(limiter.save(), bytes))
    assert not later.allow("ada")


def sharing() -> None:
    """Limiters with a store, each method in both forms."""
    cluster = Cluster.join([], listen="127.0.0.1:0", secret=None, name="released", insecure=False, max_identities=10)
    options: dict[str, Any] = {"deadline_ms": 10_000, "refusal_memory_ms": 0, "max_identities": 10, "max_waiters": 10}
    limiter = shared("9/day", name="login", store=cluster, on_store_error="deny", **options)
    assert_type(limiter, SharedLimiter)
    decision = limiter.check(key="ada", cost=2)
    assert (limiter.name, len(limiter.policies), decision.remaining) == ("login", 1, 7)
    assert limiter.allow(key="ada", cost=1) and limiter.consume(key="ada", cost=1, timeout=5)
    assert len(limiter.check_many(keys=["ada"], cost=1)) == 1 and limiter.peek(key="ada", cost=1)
    assert_type(limiter.stats(), Stats)

    async def run() -> None:
        assert await limiter.acheck(key="ada", cost=1) and await limiter.aconsume(key="ada", cost=1, timeout=5)
        assert len(await limiter.acheck_many(keys=["ada"], cost=1)) == 1 and await limiter.apeek(key="ada", cost=1)
        assert (await limiter.aremaining(key="ada"), await limiter.arefund(key="ada", decision=decision)) == (1, 2)
        assert await limiter.areset(key="ada")
        await limiter.aclear()

    asyncio.run(run())
    assert (limiter.remaining(key="ada"), limiter.refund(key="ada", decision=decision)) == (9, 0)
    assert not limiter.reset(key="ada")
    limiter.clear()
    limiter.close()
    assert cluster.address.startswith("127.0.0.1:") and cluster.leave(timeout=10)

    own = shared("1/day", name="own", store=lambda key, window, expires_at_ms: 1)
    assert own.only_counts and own.check("ada")


if __name__ == "__main__":
    for part in (policies, decisions, errors, guards, older, metrics, waiting, saving, sharing):
        part()
    print(f"the released program runs with {__version__}")
