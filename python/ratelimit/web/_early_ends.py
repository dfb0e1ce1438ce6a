"""Limits the requests that end, as in authentication, before they reach the limit that replaces a default.

They are counted afterwards in the default's limiter, under a key of their own. The process remembers which of those
keys are used up, so that all other requests need no further call to the store.
"""

import math
from collections import OrderedDict
from contextlib import suppress
from time import monotonic
from typing import Any

from .._all import snapshot
from .._ratelimit import DEFAULT_MAX_IDENTITIES, Decision
from .._shared import SharedLimiter
from ._charges import should_refund
from ._limiters import only_counts
from ._report import report_once
from ._request import Request
from ._rule import Rule
from .exchange import Check, Denial, Exchange

KEY_PREFIX = "unreached"
NOT_COUNTED = (
    'not_counted: a request ended before the limit that replaces "{}", and is not counted, because a function of that '
    "default raised {}. Let it work on every route and without the body, or write overridable=False"
)


class EarlyEnds:
    """The keys that have used up one default limit with such requests."""

    def __init__(self) -> None:
        self._routes: dict[str, float] = {}
        """For each route, the monotonic time at which its last denial ends."""
        self._keys: OrderedDict[int, float] = OrderedDict()
        """The same for the hash of each key. The limiter confirms a denial, so a collision is harmless."""

    async def count(self, default: Rule, request: Request, status: int) -> None:
        """Counts a request that has ended early. An error must not discard its response."""
        try:
            check = await check_of(default, request)
            if check is None:
                return
            if check.rule.refund_if and await should_refund(check.rule.refund_if, status, request.can_wait):
                return
            # The request was served, so it counts even above the limit.
            charged = await call(check, "charge", request.can_wait)
            if not charged or charged.remaining < check.cost:
                self._remember(request.route().name, check, await call(check, "peek", request.can_wait))
        except Exception as error:
            report_once(NOT_COUNTED.format(default.name, type(error).__name__), error)

    def may_deny(self, route: str) -> bool:
        """Returns whether any key is used up on a route."""
        return route in self._routes and monotonic() < self._routes[route]

    async def deny(self, default: Rule, request: Request, exchange: Exchange) -> Denial | None:
        """Returns the denial if the request's key is used up on its route."""
        try:
            check = await check_of(default, request)
            if check is None or self._keys.get(hash(check.key), 0) <= monotonic():
                return None
        except Exception:
            # The default does not apply to this request, so it must not fail it. `count` reports the error.
            return None
        decision = await call(check, "peek", request.can_wait)
        self._remember(request.route().name, check, decision)
        if decision:
            return None
        return await check.rule.deny(request, exchange, (check.terms, decision), check.key)

    def _remember(self, route: str, check: Check, decision: Decision) -> None:
        self._keys.pop(hash(check.key), None)
        if decision:
            return
        until = math.inf if decision.retry_after is None else monotonic() + decision.retry_after
        self._keys[hash(check.key)] = until
        self._routes[route] = max(until, self._routes.get(route, 0))
        # A forgotten key is denied again after one more early end.
        if len(self._keys) > DEFAULT_MAX_IDENTITIES:
            self._keys.popitem(last=False)


async def check_of(default: Rule, request: Request) -> Check | None:
    """Returns the default's check with the key for early ends, or None if the request is free."""
    route = request.route()
    if all([await is_skipped(limit._rule, request) for limit in route.overriding]):
        return None
    preview = Exchange()
    preview.is_preview = True
    await default.decide(request, preview, ())
    check = preview.previewed
    if check is None:
        return None
    parts: tuple[Any, ...] = check.key if isinstance(check.key, tuple) else (check.key,)
    if not check.rule.per_route:
        parts = (route.name, *parts)
    return check._replace(key=snapshot((KEY_PREFIX, *parts)))


async def is_skipped(own: Rule, request: Request) -> bool:
    # The function may need the user of an authentication that has not succeeded.
    with suppress(Exception):
        return await own.skips(request)
    return False


async def call(check: Check, method: str, can_wait: bool) -> Decision:
    """Calls `charge` or `peek`. A function store has only `check`, which does no harm once the key is used up."""
    if only_counts(check.limiter):
        method = "check"
    decision: Decision
    if can_wait and isinstance(check.limiter, SharedLimiter):
        decision = await getattr(check.limiter, f"a{method}")(check.key, check.cost)
    else:
        decision = getattr(check.limiter, method)(check.key, check.cost)
    return decision
