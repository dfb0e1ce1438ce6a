"""The public `Limiter`: the native class, plus the methods written in Python."""

import logging
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, ParamSpec, TypeAlias, TypeVar

from . import _ratelimit
from ._decorate import OfArguments, Timeout, decorate
from ._handle import Handle
from ._handle import Key as Key
from ._handle import Part as Part
from ._handle import Stats as Stats
from ._ratelimit import DEFAULT_MAX_IDENTITIES, Decision, ManualClock, Policy
from ._right_call import NotAFunction
from ._usage import Usage
from ._waiting.sleep import finish

logger = logging.getLogger("ratelimit")

P = ParamSpec("P")
R = TypeVar("R")

Clock: TypeAlias = ManualClock | Callable[[], int]
"""A time source for tests. A function returns milliseconds.

It is first called when the limiter is created, where a wrong result is an error. A waiting call reads it every 20 ms.
"""

Kind: TypeAlias = Literal["allowed", "denied", "saturated", "exceeds_limit"]
"""The possible outcomes of a check, as in `Decision.kind`."""

KINDS: tuple[Kind, ...] = ("allowed", "denied", "saturated", "exceeds_limit")
"""The outcomes of a check. `DecisionArrays.kind` holds indices into this tuple."""


class Restored(NamedTuple):
    """The result of `Limiter.restore`."""

    keys: int
    """The number of keys now stored. Keys that are back at their full limit are not restored."""
    changed_policies: int
    """The number of policies that start with empty counters, because the snapshot has no identical policy."""


class MissingMethod:
    """A descriptor for a method name from other libraries. Its `AttributeError` suggests the equivalent here."""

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
    """A thread-safe, in-process rate limiter with separate counters for each key.

    Create it once and reuse it. To share a limit between processes or machines, use `shared`. `len(limiter)` is the
    number of stored keys, but a limiter is truthy even when empty.

    A subclass can take its own arguments, but must call `super().__init__` before it uses any method. A view from
    `with_limits` has none of its methods or overrides.

    Args:
        policies: A policy string (`"100/minute"`, `"5/second; 1000/day"`, `"sliding 30/10s"`, `"bucket 10 + 1/s"`), a
            `Policy`, or a list of up to four. A call must pass all of them.
        max_identities: The maximum number of keys. At capacity, new keys are denied as `"saturated"`. Defaults to
            100,000.
        max_waiters: The maximum number of calls that wait for permits at once in this process. Defaults to 10,000.
        clock: For tests, a `ManualClock` or a function that returns milliseconds. Defaults to the system clock.
        name: With `path`, the name of the limit in the file store.
        path: The directory of a file store, which processes on one Linux machine share. It requires `name`. Prefer
            `shared` with a `file://` URL.
        deadline_ms: With `path`, how long a call waits for the store, in milliseconds. Defaults to 1,000.
        on_store_error: With `path`, what checks do during a store failure: `"local"` (in-memory fallback, the default),
            `"allow"` (fail open) or `"deny"` (fail closed).
        lockout_ms: How long a denied check blocks its key, in milliseconds. `peek` and waiting calls never start a
            lockout. Defaults to no lockout.

    Raises:
        ValueError: The policy string is invalid, or a number is out of range.
        TypeError: An argument has the wrong type, or the options conflict.

    Examples:
        >>> from ratelimit import Limiter
        >>> limiter = Limiter("2/minute", max_identities=50_000)
        >>> limiter.check_at("ada", 0).remaining, limiter.check_at("ada", 0).remaining
        (1, 0)
        >>> refused = limiter.check_at("ada", 15_500)
        >>> bool(refused), refused.kind, refused.retry_after
        (False, 'denied', 44.5)
        >>> Limiter("sliding 5 per fortnight")
        Traceback (most recent call last):
        ValueError: policies: expected a number or a unit: ms, s, m, h or d (at offset 14)
    """

    def with_limits(self, policies: str | Policy | Iterable[Policy], /) -> "Limiter":
        """Returns a view: a limiter that applies different limits to the same counters.

        The view shares this limiter's keys, `stats`, waiters and options. Call it per request: views are cached by
        their policy string, so it can return the same object again.

        Each window must keep its length, start day, offset and step. Its limit can be higher, lower or 0. A sliding
        window logs its grants, so a key needs as much memory as its highest view allows.

        A token bucket can have another capacity, and any rate that is at least the limiter's and a whole number of
        permits per the limiter's period. Used permits stay used, and refill at the rate of the view that you call. Use
        one rate per key at a time: a call through a faster view refills the key for all views.

        When a key's plan changes, cancel its waiting calls and start them again with the new view. A key has one FIFO
        queue, so a call that waits for next month under the old plan would hold up those of the new plan.

        Args:
            policies: The view's policy string, `Policy` or list of policies. Algorithms, windows and their order must
                match this limiter's.

        Raises:
            ValueError: The policies are not compatible with this limiter's.

        Examples:
            >>> api = Limiter("sliding 10/day")
            >>> api.check("ada", 10).remaining, api.with_limits("sliding 100/day").check("ada").remaining
            (0, 89)
        """
        view: Limiter = self._cached_view(policies)
        return view

    def _create_view(self, policies: str | Policy | Iterable[Policy]) -> "Limiter":
        # Skips `__init__`, which a view does not need, for speed.
        view = View.__new__(View, self._view(policies))
        view._original = self._original or self
        return view

    def usage_at(self, key: Key, now_ms: int) -> tuple[Usage, ...]:
        """Returns what a key has used of each policy at the time `now_ms`. It takes no permits.

        Args:
            key: Who or what is limited: a str, int, bytes, UUID, or a tuple of these.
            now_ms: The time to use instead of the clock, in milliseconds, 0 to 2**52 - 1.

        Returns:
            One item per policy, in the order of `policies`.
        """
        return tuple(map(Usage._make, finish(self._usage(key, now_ms))))

    def charge_at(self, key: Key, now_ms: int, cost: int) -> Decision:
        """Records a cost at the time `now_ms`, even if it exceeds the limit.

        A token bucket carries the debt forward; a window drops it when it ends. Charges do not appear in `stats`.

        Args:
            key: Who or what is limited: a str, int, bytes, UUID, or a tuple of these.
            now_ms: The time to use instead of the clock, in milliseconds, 0 to 2**52 - 1. Never use untrusted input.
            cost: The number of permits to charge, 1 to 2**32 - 1.

        Returns:
            A decision that is falsy only if nothing was charged, because the limiter is saturated or the limit is 0.
        """
        return finish(self._charge(key, cost, now_ms))

    def settle_at(self, key: Key, decision: Decision, now_ms: int, cost: int) -> int:
        """Corrects a decision's estimated cost to the actual cost, at the time `now_ms`.

        Call it once per decision: a second call changes the counters again.

        Args:
            key: The key that was checked.
            decision: The decision that took the permits.
            now_ms: The time to use instead of the clock, in milliseconds, 0 to 2**52 - 1. Never use untrusted input.
            cost: The actual cost in permits, 0 to 2**32 - 1.

        Returns:
            The number of additional permits charged, or a negative number if permits were refunded.
        """
        return finish(self._settle(key, decision, cost, now_ms))

    def block_at(self, key: Key, now_ms: int, *, seconds: float | None = None, ms: int | None = None) -> Decision:
        """Denies every check of a key for a given duration, starting at the time `now_ms`.

        Blocks neither add up nor shorten each other, and they leave the counters unchanged. `reset` lifts a block.

        Args:
            key: Who or what is limited: a str, int, bytes, UUID, or a tuple of these.
            now_ms: The time to use instead of the clock, in milliseconds, 0 to 2**52 - 1. Never use untrusted input.
            seconds: The duration in seconds, up to 366 days. Pass either this or `ms`.
            ms: The duration in milliseconds, up to 366 days.

        Returns:
            The decision that `peek` returns once the key is blocked.
        """
        return finish(self._block(key, seconds, ms, now_ms))

    def restore(self, data: bytes) -> Restored:
        """Replaces all keys and counters with a snapshot from `save`.

        A policy that is not in the snapshot starts with empty counters, and a warning is logged.

        Args:
            data: The bytes that `save` returned, possibly in another process or an earlier version.

        Returns:
            The number of keys restored and of policies that were reset.

        Raises:
            ValueError: The snapshot is corrupt, comes from a newer version or has more than `max_identities` keys, or
                the limiter has a `path`. Nothing changes.

        Examples:
            >>> Limiter("2/hour").restore(Limiter("2/hour").save())
            Restored(keys=0, changed_policies=0)
        """
        return self._restored(*self._restore(data))

    def restore_at(self, data: bytes, now_ms: int) -> Restored:
        """Replaces all keys and counters with a snapshot from `save`, at the time `now_ms`.

        A policy that is not in the snapshot starts with empty counters, and a warning is logged.

        Args:
            data: The bytes that `save` returned, possibly in another process or an earlier version.
            now_ms: The time to use instead of the clock, in milliseconds, 0 to 2**52 - 1. Never use untrusted input.

        Returns:
            The number of keys restored and of policies that were reset.

        Raises:
            ValueError: The snapshot is corrupt, comes from a newer version or has more than `max_identities` keys, or
                the limiter has a `path`. Nothing changes.
        """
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
        # Descriptors, because defining `__getattr__` would slow down every method lookup.
        acquire, hit, try_acquire, wait = MissingMethod(), MissingMethod(), MissingMethod(), MissingMethod()


class View(Limiter):
    """The limiter that `with_limits` returns."""

    __slots__ = ("_original",)

    def __repr__(self) -> str:
        return f"{self._original!r}.with_limits('{'; '.join(map(str, self.policies))}')"


def limit(
    policies: str | Policy | Iterable[Policy] | Handle | OfArguments[Handle],
    *,
    key: Key | OfArguments[Key] | None = None,
    cost: int | OfArguments[int] = 1,
    timeout: Timeout = ...,
    max_identities: int = DEFAULT_MAX_IDENTITIES,
    clock: Clock | None = None,
    lockout_ms: int | None = None,
) -> Callable[[Callable[P, R]], Callable[P, R]]:
    """Returns a decorator for a sync or async function: each call takes permits first, or raises `RateLimited`.

    Decorate an `async def` itself, not a plain `def` or `lambda` that returns a coroutine. The first call of such a
    function blocks the event loop while it waits, and `RateLimited` can come at either the call or the `await`.

    Args:
        policies: A policy string, `Policy` or list of policies, for which a new `Limiter` is created. Or an existing
            limiter. Or a function that receives the call's arguments and returns a limiter, such as a view for the
            caller's plan; this form requires `key`.
        key: The key, or a function that receives the call's arguments and returns it. By default all calls of the
            function share one counter. On a web handler that means all clients, so use `ratelimit.web` there.
        cost: The number of permits per call, or a function that receives the call's arguments and returns it. Defaults
            to 1.
        timeout: How long a call waits for its permits before it raises, in seconds, or None to wait indefinitely. By
            default a call does not wait.
        max_identities: The maximum number of keys of the new limiter. Defaults to 100,000.
        clock: A `ManualClock` or a clock function for the new limiter. Defaults to the system clock.
        lockout_ms: How long a denied call blocks its key in the new limiter, in milliseconds. Defaults to no lockout.

    Examples:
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
    if isinstance(policies, NotAFunction):
        advice = "Write @limit.flask, @limit.django or dependencies=[limit.fastapi()] in place of @ratelimit.limit"
        raise TypeError(f"policies is RateLimit, which is for web requests. {advice}")
    if not (isinstance(policies, Handle) or callable(policies)):
        policies = Limiter(policies, max_identities=max_identities, clock=clock, lockout_ms=lockout_ms)
    elif (max_identities, clock, lockout_ms) != (DEFAULT_MAX_IDENTITIES, None, None):
        raise TypeError(
            "the limiter is made already, so give max_identities, clock and lockout_ms to it when you create it"
        )
    elif callable(policies) and key is None:
        # This also catches the decorator used without parentheses.
        raise TypeError('policies is a function, which needs key. For one limit write @ratelimit.limit("5/minute")')
    limiter = policies
    return lambda function: decorate(limiter, function, key, cost, timeout)


def fixed_window(
    limit: int,
    *,
    per_seconds: int | None = None,
    window_ms: int | None = None,
    max_identities: int = DEFAULT_MAX_IDENTITIES,
    clock: Clock | None = None,
    lockout_ms: int | None = None,
) -> Limiter:
    """Creates a `Limiter` that allows `limit` permits per fixed window.

    Windows are aligned to the clock, so up to twice the limit can pass around a window boundary.

    Args:
        limit: The number of permits per window, 0 to 2**32 - 1.
        per_seconds: The window length in whole seconds, up to 366 days. Pass either this or `window_ms`.
        window_ms: The window length in milliseconds, up to 366 days.
        max_identities: The maximum number of keys. At capacity, new keys are denied as `"saturated"`. Defaults to
            100,000.
        clock: For tests, a `ManualClock` or a function that returns milliseconds. Defaults to the system clock.
        lockout_ms: How long a denied check blocks its key, in milliseconds. Defaults to no lockout.

    Examples:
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
    clock: Clock | None = None,
    lockout_ms: int | None = None,
) -> Limiter:
    """Creates a `Limiter` that allows `limit` permits in any span as long as the window.

    The window is exact, because each grant is logged. The smaller of `limit` and the window length in milliseconds must
    not exceed 100,000.

    Args:
        limit: The number of permits per window, 0 to 2**32 - 1.
        per_seconds: The window length in whole seconds, up to 366 days. Pass either this or `window_ms`.
        window_ms: The window length in milliseconds, up to 366 days.
        max_identities: The maximum number of keys. At capacity, new keys are denied as `"saturated"`. Defaults to
            100,000.
        clock: For tests, a `ManualClock` or a function that returns milliseconds. Defaults to the system clock.
        lockout_ms: How long a denied check blocks its key, in milliseconds. Defaults to no lockout.

    Examples:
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
    clock: Clock | None = None,
    lockout_ms: int | None = None,
) -> Limiter:
    """Creates a `Limiter` that allows a burst of `capacity` permits and refills at a steady rate.

    Args:
        capacity: The size of the bucket in permits, which is the largest burst, 0 to 2**32 - 1.
        refill_per_second: The permits added per second. Pass either this, or `refill` and `refill_period_ms`.
        refill: The permits added per `refill_period_ms`, spread evenly over the period.
        refill_period_ms: The refill period in milliseconds, up to 366 days.
        max_identities: The maximum number of keys. At capacity, new keys are denied as `"saturated"`. Defaults to
            100,000.
        clock: For tests, a `ManualClock` or a function that returns milliseconds. Defaults to the system clock.
        lockout_ms: How long a denied check blocks its key, in milliseconds. Defaults to no lockout.

    Examples:
        >>> token_bucket(capacity=10, refill_per_second=1)
        Limiter('bucket 10 + 1/second', max_identities=100000)
        >>> token_bucket(capacity=10, refill=1, refill_period_ms=6_000)
        Limiter('bucket 10 + 1/6s', max_identities=100000)
    """
    policy = Policy.token_bucket(
        capacity, refill_per_second=refill_per_second, refill=refill, refill_period_ms=refill_period_ms
    )
    return Limiter(policy, max_identities=max_identities, clock=clock, lockout_ms=lockout_ms)
