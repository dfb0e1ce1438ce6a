"""Drop-in replacements for the decorators of the older `ratelimit` package. New code should use `Limiter`."""

import functools
import inspect
import math
import os
import threading
import time
import weakref
from collections.abc import Callable
from typing import Any, ParamSpec, TypeVar, cast

from ._ratelimit import Limiter, Policy
from .exception import RateLimitException

P = ParamSpec("P")
R = TypeVar("R")

now = time.monotonic
# The highest limit that a limiter supports. No function is called more often than that in one period.
MOST_CALLS = 2**32 - 1
# The decorator tracks the period itself, because it starts at construction and can have any length. The limiter
# therefore uses the longest possible window, and is cleared at the end of each period.
WHOLE_TIME_MS = 366 * 24 * 60 * 60 * 1000


class RateLimitDecorator:
    """A decorator that allows `calls` calls per `period`, compatible with the older `ratelimit` package.

    It is exported as `limits` and `rate_limited`. New code should use `Limiter`, or `shared` across processes.

    Args:
        calls: The number of calls allowed per period. Defaults to 15.
        period: The length of a period in seconds. The first starts when the decorator is created. Defaults to 900.
        clock: A function that returns the time in seconds. Defaults to `time.monotonic`.
        raise_on_limit: Whether a call over the limit raises `RateLimitException`. If False, the call is skipped and
            returns None. Defaults to True.

    Examples:
        >>> from ratelimit import limits, RateLimitException
        >>> @limits(calls=1, period=900, clock=lambda: 0.0)
        ... def call_api() -> str:
        ...     return "called"
        >>> call_api()
        'called'
        >>> try:
        ...     call_api()
        ... except RateLimitException as refused:
        ...     print(refused, refused.period_remaining)
        too many calls 900.0
    """

    def __init__(
        self,
        calls: float = 15,
        period: float = 900,
        clock: Callable[[], float] = now,
        raise_on_limit: bool = True,
    ) -> None:
        self.clamped_calls = max(1, min(MOST_CALLS, math.floor(calls)))
        """The calls allowed per period: `calls`, rounded down and clamped to 1 to 2**32 - 1."""
        self.period = period
        """The length of a period in seconds."""
        self.clock = clock
        """The function that returns the time in seconds."""
        self.raise_on_limit = raise_on_limit
        """Whether a call over the limit raises, rather than returning None."""
        self._limiter = Limiter(Policy.fixed_window(self.clamped_calls, window_ms=WHOLE_TIME_MS), max_identities=1)
        self._lock = threading.RLock()
        self.last_reset = clock()
        """The time on `clock` at which the current period started."""
        instances.add(self)

    def __call__(self, func: Callable[P, R]) -> Callable[P, R]:
        """Returns a rate-limited wrapper of `func`, which is async if `func` is.

        Args:
            func: The function to limit.
        """
        if inspect.iscoroutinefunction(func):

            @functools.wraps(func)
            async def async_wrapper(*args: P.args, **kargs: P.kwargs) -> Any:
                return await func(*args, **kargs) if self._allows() else None

            return cast(Callable[P, R], async_wrapper)

        @functools.wraps(func)
        def wrapper(*args: P.args, **kargs: P.kwargs) -> R:
            return func(*args, **kargs) if self._allows() else cast(R, None)

        return wrapper

    def _allows(self) -> bool:
        """Counts a call and returns whether it is allowed. A denial raises if `raise_on_limit` is set."""
        with self._lock:
            period_remaining = self.period - (self.clock() - self.last_reset)
            if period_remaining <= 0:
                self._limiter.clear()
                self.last_reset = self.clock()
            allowed = self._limiter.check_at("all", 0).allowed
        if not allowed and self.raise_on_limit:
            raise RateLimitException("too many calls", period_remaining)
        return allowed


def sleep_and_retry(func: Callable[P, R]) -> Callable[P, R]:
    """Decorates a function so that it sleeps and retries whenever it raises `RateLimitException`.

    This is for compatibility with the older `ratelimit` package. New code should use `Limiter.consume`.

    Args:
        func: A function decorated with `limits`. An async function sleeps without blocking the event loop.
    """
    if inspect.iscoroutinefunction(func):

        @functools.wraps(func)
        async def async_wrapper(*args: P.args, **kargs: P.kwargs) -> Any:
            from asyncio import sleep

            while True:
                try:
                    return await func(*args, **kargs)
                except RateLimitException as exception:
                    await sleep(exception.period_remaining)

        return cast(Callable[P, R], async_wrapper)

    @functools.wraps(func)
    def wrapper(*args: P.args, **kargs: P.kwargs) -> R:
        while True:
            try:
                return func(*args, **kargs)
            except RateLimitException as exception:
                time.sleep(exception.period_remaining)

    return wrapper


instances: "weakref.WeakSet[RateLimitDecorator]" = weakref.WeakSet()


def reset_locks() -> None:
    """Replaces each decorator's lock in a forked child, because another thread may have held it during the fork."""
    for decorator in instances:
        decorator._lock = threading.RLock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=reset_locks)

limits = RateLimitDecorator
"""The `@limits(calls, period)` decorator of the older `ratelimit` package. New code should use `Limiter`."""
rate_limited = RateLimitDecorator
"""An alias of `limits` from the older `ratelimit` package. New code should use `Limiter`."""
