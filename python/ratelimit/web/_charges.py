"""The permits that a limit took for a request, and how they are rolled back, refunded or settled."""

from typing import TypeAlias

from .._limiter import Key, Limiter
from .._ratelimit import Decision
from .._shared import SharedLimiter
from .._sleep import finish, finish_in_loop
from ._function import Callback, run, wait_for
from ._limiters import AnyLimiter, has_async_client, only_counts
from ._report import report_once

Charge: TypeAlias = tuple[int, tuple[object, ...], AnyLimiter, Key, Decision, Callback | None]
"""The index of its header entry, the RateLimits that can close it, the limiter, key, decision and `refund_if`."""

MAX_COST = 2**32 - 1


def check_true_cost(cost: int) -> None:
    """Raises what a limiter's `settle` would raise for this cost."""
    if type(cost) is not int or not 0 <= cost <= MAX_COST:
        probe = Limiter("1/day")
        probe.settle("any", probe.check("any"), cost)


async def roll_back(charge: Charge, can_wait: bool) -> Decision:
    """Rolls back the charge of a request that was not served. Returns the decision that its header entry shows."""
    _, _, limiter, key, decision, _ = charge
    if only_counts(limiter):
        return decision
    if can_wait and isinstance(limiter, SharedLimiter):
        await finish_in_loop(limiter._undo(key, decision), limiter)
    elif has_async_client(limiter):
        # Under ASGI, Django runs a sync view in a thread.
        return wait_for(roll_back(charge, True))
    else:
        finish(limiter._undo(key, decision), limiter)
    if decision.decided_by == "nobody":
        return decision
    return Decision(
        kind=decision.kind,
        policy=decision.policy,
        limit=decision.limit,
        remaining=min(decision.limit, decision.remaining + decision.cost),
        cost=decision.cost,
        reset_after_ms=decision.reset_after_ms,
        retry_after_ms=decision.retry_after_ms,
        at_ms=decision.at_ms,
    )


async def settle(charge: Charge, cost: int | None, can_wait: bool) -> None:
    """Settles a charge at `cost`, or refunds it if that is None. An error must not discard the handler's response."""
    _, _, limiter, key, decision, _ = charge
    try:
        if only_counts(limiter):
            name = "refund" if cost is None else "settle"
            report_once(f"ignored_option: {name} has no effect, because the store only counts. Use another store")
        elif can_wait and isinstance(limiter, SharedLimiter):
            await (limiter.arefund(key, decision) if cost is None else limiter.asettle(key, decision, cost))
        elif has_async_client(limiter):
            wait_for(settle(charge, cost, True))
        elif cost is None:
            limiter.refund(key, decision)
        else:
            limiter.settle(key, decision, cost)
    except Exception as error:
        report_once(f"refund_failed: the limiter raised {type(error).__name__}, so a request keeps its cost", error)


def settle_now(charge: Charge, cost: int | None) -> None:
    """Settles a charge from sync code: in a new task if that would block an event loop, and otherwise in place."""
    if would_block_loop(charge):
        from .._tasks import current

        current().start(settle, charge, cost, True)
    else:
        run(settle(charge, cost, False))


def would_block_loop(charge: Charge) -> bool:
    """Returns whether the charge is in a store and this thread runs an event loop."""
    from .._tasks import running

    return isinstance(charge[2], SharedLimiter) and running() is not None


def needs_loop(charge: Charge) -> bool:
    """Returns whether the charge is best settled by the middleware, which can await the store."""
    return has_async_client(charge[2]) or would_block_loop(charge)


async def should_refund(refund_if: Callback, status: int, can_wait: bool) -> bool:
    """Calls `refund_if`. The handler has already run, so an error here must not discard its response."""
    try:
        if result := await refund_if.call(can_wait, status):
            refund_if.warn_if_not_bool(result)
            return True
    except Exception as error:
        advice = "so nothing is refunded. It gets the status as an integer, and must return True or False"
        report_once(f"refund_failed: {refund_if} raised {type(error).__name__}, {advice}", error)
    return False
