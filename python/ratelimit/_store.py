"""A store that is a function of the user's own."""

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
    """Calls the function of a store for the module in Rust, and passes on the new count, or why there is none."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self.function = function
        self.is_async = is_async(function)

    def require_sync(self, method: str, other: str) -> None:
        """Raises a TypeError if the function is async. It says which other method to await."""
        if self.is_async:
            raise TypeError(f"the store is an async function, so {method} cannot call it: write await limiter.{other}")

    def count(self, call: "_Call[Any]", args: tuple[Any, ...]) -> None:
        """Calls the function in this thread, where its database connection can be."""
        try:
            count = self.function(*args)
        except Exception as error:
            call.fail(describe(error))
            return
        # A mistake of the program. As a store failure it would fail open on every call.
        if isawaitable(count):
            if iscoroutine(count):
                count.close()
            raise TypeError(NEEDS_AWAIT.format("the function of the store"))
        report_count(call, count)

    async def count_async(self, call: "_Call[Any]", seconds: float, args: tuple[Any, ...]) -> None:
        """Calls the function while the event loop goes on: a plain one runs in a thread."""
        from ._tasks import current

        # The call itself finds out what a missing answer means.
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
    """Says whether a function, or the `__call__` of an object, is async."""
    return iscoroutinefunction(function) or iscoroutinefunction(getattr(function, "__call__", None))  # noqa: B004


def report_count(call: "_Call[Any]", count: object) -> None:
    if isinstance(count, int) and not isinstance(count, bool) and 0 < count < 2**63:
        call.count(count)
    else:
        call.fail(f"the function returned {count!r}, must return the new count")


def describe(error: Exception) -> str:
    return f"{type(error).__name__}: {error}"
