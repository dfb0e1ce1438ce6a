"""The function store: a user-supplied function that increments a counter."""

from collections.abc import Callable
from contextlib import suppress
from inspect import isawaitable, iscoroutine, iscoroutinefunction
from typing import Any

from ._ratelimit import _Call

NEEDS_AWAIT = (
    "{} is async, so a call that blocks cannot use it: await the same call with an `a` before its name, such as "
    "`await limiter.acheck(key)`"
)


class StoreFunction:
    """Calls the store function for the native module, and reports the new count or the failure."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self.function = function
        self.is_async = is_async(function)

    def require_sync(self, method: str, other: str) -> None:
        """Raises a TypeError that names the async method `other` if the function is async."""
        if self.is_async:
            raise TypeError(f"the store is an async function, so {method} cannot call it: write await limiter.{other}")

    def count(self, call: "_Call[Any]", args: tuple[Any, ...]) -> None:
        """Calls the function on the current thread, because its database connection may be thread-local."""
        try:
            count = self.function(*args)
        except Exception as error:
            call.fail(describe(error))
            return
        # A programming error. Treated as a store failure, it would fail open on every call.
        if isawaitable(count):
            if iscoroutine(count):
                count.close()
            raise TypeError(NEEDS_AWAIT.format("the function of the store"))
        report_count(call, count)

    async def count_async(self, call: "_Call[Any]", seconds: float, args: tuple[Any, ...]) -> None:
        """Calls the function without blocking the event loop. A sync function runs in a worker thread."""
        from ._tasks import current

        # The pending call detects the timeout itself.
        with suppress(TimeoutError):
            await current().with_timeout(seconds, self._run(call, args))

    async def _run(self, call: "_Call[Any]", args: tuple[Any, ...]) -> None:
        from ._tasks import current

        try:
            count = self.function(*args) if self.is_async else await current().run_in_thread(self.function, *args)
            report_count(call, await count if isawaitable(count) else count)
        except Exception as error:
            call.fail(describe(error))


def is_async(function: object) -> bool:
    """Returns whether a function, or an object's `__call__`, is async."""
    return iscoroutinefunction(function) or iscoroutinefunction(getattr(function, "__call__", None))  # noqa: B004


def report_count(call: "_Call[Any]", count: object) -> None:
    if isinstance(count, int) and not isinstance(count, bool) and 0 < count < 2**63:
        call.count(count)
    else:
        call.fail(f"the function returned {count!r}, must return the new count")


def describe(error: Exception) -> str:
    return f"{type(error).__name__}: {error}"
