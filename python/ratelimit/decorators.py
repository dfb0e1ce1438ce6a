"""The decorators of the older package `ratelimit`, in the same module as there. This package counts for them."""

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
# The highest limit of a limiter. Nobody makes more calls than that in one period.
MOST_CALLS = 2**32 - 1
# The decorator watches the period itself, because it begins when the decorator is made and may have any length. So the
# window of the limiter is as long as possible, and is cleared when a period ends.
WHOLE_TIME_MS = 366 * 24 * 60 * 60 * 1000


class RateLimitDecorator:
    """Allows `calls` calls of a function in `period` seconds. The first period begins when the decorator is made.

    A call too many raises RateLimitException. Without `raise_on_limit` it does nothing and returns None. `clock` is a
    function that returns seconds.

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
        self.period = period
        self.clock = clock
        self.raise_on_limit = raise_on_limit
        self._limiter = Limiter(Policy.fixed_window(self.clamped_calls, window_ms=WHOLE_TIME_MS), max_identities=1)
        self._lock = threading.RLock()
        self.last_reset = clock()
        instances.add(self)

    def __call__(self, func: Callable[P, R]) -> Callable[P, R]:
        """Returns a function that counts its calls and then calls `func`; it is async if `func` is."""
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
        """Counts a call; says whether it may be made, or raises."""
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
    """Returns a function that calls `func` again until it is allowed, and sleeps between the calls.

    An async function sleeps without stopping the event loop.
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
    """Gives each decorator a new lock in a child: when the process forked, another thread may have held the old one."""
    for decorator in instances:
        decorator._lock = threading.RLock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=reset_locks)

limits = RateLimitDecorator
rate_limited = RateLimitDecorator
