"""The public limiter: the one in Rust, with the parts that are written in Python."""

import logging
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, ParamSpec, TypeAlias, TypeVar

from . import _ratelimit
from ._guard import decorate
from ._handle import Handle
from ._handle import Key as Key
from ._handle import Part as Part
from ._handle import Stats as Stats
from ._ratelimit import DEFAULT_MAX_IDENTITIES, Decision, ManualClock, Policy
from ._sleep import finish

logger = logging.getLogger("ratelimit")

P = ParamSpec("P")
R = TypeVar("R")

Kind: TypeAlias = Literal["allowed", "denied", "saturated", "exceeds_limit"]
"""The kind of answer that a decision is."""

KINDS: tuple[Kind, ...] = ("allowed", "denied", "saturated", "exceeds_limit")
"""The four answers, in the order of their numbers."""


class Restored(NamedTuple):
    """What `restore` has done."""

    keys: int
    """The keys that the limiter holds now. Keys that have their whole limit again are left out."""
    changed_policies: int
    """The policies that start again, because no saved policy is equal to them."""


class MissingMethod:
    """Says what to write instead of a method that other limiters have."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, limiter: Any, owner: Any) -> Any:
        # A subclass can have the method from another base.
        with suppress(AttributeError):
            return getattr(super(Limiter, limiter or owner), self._name)
        advice = "write check(key) or allow(key), and to wait consume(key, timeout=seconds)"
        message = f"{owner.__name__!r} object has no attribute {self._name!r}; {advice}"
        raise AttributeError(message, name=self._name, obj=limiter)


class Limiter(_ratelimit.Limiter, Handle):
    """Decides whether a key may take permits now. It holds at most `max_identities` keys.

    `policies` is text (`"100/minute"`, `"5/second; 1000/day"`, `"sliding 30/10s"`, `"bucket 10 + 1/s"`), a Policy or a
    list of up to four Policies, which must all allow a call. Make a limiter once and use it in all threads. It is true
    also without keys. A wrong text or number raises ValueError, another type TypeError.

    With `path`, a folder, all processes of this machine that use the same `name` and policies share one exact limit.
    `deadline_ms` and `on_store_error` are those of `shared`. It needs Linux.

    With `lockout_ms`, a check that is denied blocks its key for so long. `peek` and calls that wait never do.

    >>> from ratelimit import Limiter
    >>> limiter = Limiter("2/minute", max_identities=50_000)
    >>> limiter.check_at("ada", 0).remaining, limiter.check_at("ada", 0).remaining
    (1, 0)
    >>> refused = limiter.check_at("ada", 15_500)
    >>> bool(refused), refused.kind, refused.retry_after
    (False, 'denied', 44.5)
    >>> Limiter("5 per fortnight")
    Traceback (most recent call last):
    ValueError: policies: expected a number or a unit: ms, s, m, h or d (at offset 6)
    """

    __slots__ = ()

    def with_limits(self, policies: str | Policy | Iterable[Policy], /) -> "Limiter":
        """Returns a view: a limiter that judges the same counts by other limits. It is cheap enough for each request.

        Algorithms, windows and their order must be the same, and a bucket must be equal. Keys, `stats`, waiting calls
        and options are those of this limiter.

        >>> api = Limiter("sliding 10/day")
        >>> api.check("ada", 10).remaining, api.with_limits("sliding 100/day").check("ada").remaining
        (0, 89)
        """
        view = View(self._view(policies))
        view._original = self._original or self
        return view

    def charge_at(self, key: Key, now_ms: int, cost: int) -> Decision:
        """Does the same as `charge` at your own time `now_ms`."""
        return finish(self._charge(key, cost, now_ms))

    def settle_at(self, key: Key, decision: Decision, now_ms: int, cost: int) -> int:
        """Does the same as `settle` at your own time `now_ms`."""
        return finish(self._settle(key, decision, cost, now_ms))

    def block_at(self, key: Key, now_ms: int, *, seconds: float | None = None, ms: int | None = None) -> Decision:
        """Does the same as `block` at your own time `now_ms`."""
        return finish(self._block(key, seconds, ms, now_ms))

    def restore(self, data: bytes) -> Restored:
        """Replaces all keys with those that `save` returned, also by an earlier process or version.

        A policy that is not among the saved ones starts again, and a warning is logged. Bytes that are damaged, come
        from a newer version or have more keys than `max_identities` raise ValueError, and nothing changes.

        >>> Limiter("2/hour").restore(Limiter("2/hour").save())
        Restored(keys=0, changed_policies=0)
        """
        return self._restored(*self._restore(data))

    def restore_at(self, data: bytes, now_ms: int) -> Restored:
        """Does the same as `restore` at your own time `now_ms`."""
        return self._restored(*self._restore(data, now_ms))

    def _restored(self, keys: int, changed_policies: int) -> Restored:
        if changed_policies:
            logger.warning(
                "%d of %d policies were not restored and start again, because they have changed",
                changed_policies,
                len(self.policies),
                extra={"ratelimit_warning": "changed_policies"},
            )
        return Restored(keys, changed_policies)

    if not TYPE_CHECKING:
        # Not by `__getattr__`, with which Python finds every method more slowly.
        acquire, hit, try_acquire, wait = MissingMethod(), MissingMethod(), MissingMethod(), MissingMethod()


class View(Limiter):
    """What `with_limits` returns."""

    __slots__ = ("_original",)

    def __repr__(self) -> str:
        return f"{self._original!r}.with_limits('{'; '.join(map(str, self.policies))}')"


def limit(
    policies: str | Policy | Iterable[Policy] | Handle | Callable[..., Handle],
    *,
    key: Key | Callable[..., Key] | None = None,
    cost: int | Callable[..., int] = 1,
    max_identities: int = DEFAULT_MAX_IDENTITIES,
    clock: ManualClock | None = None,
    lockout_ms: int | None = None,
) -> Callable[[Callable[P, R]], Callable[P, R]]:
    """Decorates a function with a limiter of its own, like `Limiter(policies).limit(key=key, cost=cost)`.

    It also takes a limiter, or a function of the call's arguments that returns one, such as the view of a plan.

    >>> import ratelimit
    >>> @ratelimit.limit("1/hour", key=lambda user, text: user)
    ... def send(user: str, text: str) -> None:
    ...     print(f"to {user}: {text}")
    >>> send("ada", "hello")
    to ada: hello
    >>> send("ada", "hello again")
    Traceback (most recent call last):
    ratelimit.RateLimited: denied: the limit is 1, try again in ... s
    """
    if not (isinstance(policies, Handle) or callable(policies)):
        policies = Limiter(policies, max_identities=max_identities, clock=clock, lockout_ms=lockout_ms)
    elif (max_identities, clock, lockout_ms) != (DEFAULT_MAX_IDENTITIES, None, None):
        raise TypeError("the limiter is made already, so give max_identities, clock and lockout_ms to it")
    elif callable(policies) and key is None:
        # Also a decorator without parentheses comes here.
        raise TypeError('policies is a function, which needs key. For one limit write @ratelimit.limit("5/minute")')
    limiter = policies
    return lambda function: decorate(limiter, function, key, cost)


def fixed_window(
    limit: int,
    *,
    per_seconds: int | None = None,
    window_ms: int | None = None,
    max_identities: int = DEFAULT_MAX_IDENTITIES,
    clock: ManualClock | None = None,
    lockout_ms: int | None = None,
) -> Limiter:
    """Makes a limiter that allows `limit` permits in each window. Give the window in seconds or in milliseconds.

    Windows start at full minutes, hours or days, so up to twice the limit can pass around the end of a window.

    >>> fixed_window(limit=100, per_seconds=60)
    Limiter('fixed 100/minute', max_identities=100000)
    """
    policy = Policy.fixed_window(limit, per_seconds=per_seconds, window_ms=window_ms)
    return Limiter(policy, max_identities=max_identities, clock=clock, lockout_ms=lockout_ms)


def sliding_window(
    limit: int,
    *,
    per_seconds: int | None = None,
    window_ms: int | None = None,
    max_identities: int = DEFAULT_MAX_IDENTITIES,
    clock: ManualClock | None = None,
    lockout_ms: int | None = None,
) -> Limiter:
    """Makes a limiter that allows `limit` permits in any period as long as the window, exactly.

    >>> sliding_window(limit=3, window_ms=3_600_000)
    Limiter('sliding 3/hour', max_identities=100000)
    """
    policy = Policy.sliding_window(limit, per_seconds=per_seconds, window_ms=window_ms)
    return Limiter(policy, max_identities=max_identities, clock=clock, lockout_ms=lockout_ms)


def token_bucket(
    capacity: int,
    *,
    refill_per_second: int | None = None,
    refill: int | None = None,
    refill_period_ms: int | None = None,
    max_identities: int = DEFAULT_MAX_IDENTITIES,
    clock: ManualClock | None = None,
    lockout_ms: int | None = None,
) -> Limiter:
    """Makes a limiter that allows `capacity` permits at once, and then new ones evenly over time.

    >>> token_bucket(capacity=10, refill_per_second=1)
    Limiter('bucket 10 + 1/second', max_identities=100000)
    >>> token_bucket(capacity=10, refill=1, refill_period_ms=6_000)
    Limiter('bucket 10 + 1/6s', max_identities=100000)
    """
    policy = Policy.token_bucket(
        capacity, refill_per_second=refill_per_second, refill=refill, refill_period_ms=refill_period_ms
    )
    return Limiter(policy, max_identities=max_identities, clock=clock, lockout_ms=lockout_ms)
