"""Test helpers: a manual clock, and functions that disable or reset the limits of `ratelimit.web`.

pytest discovers the fixtures `manual_clock`, `no_rate_limits` and `fresh_rate_limits` automatically.

Examples:
    >>> from ratelimit import Limiter
    >>> from ratelimit.testing import ManualClock
    >>> clock = ManualClock()
    >>> limiter = Limiter("1/minute", clock=clock)
    >>> limiter.allow("ada"), limiter.allow("ada")
    (True, False)
    >>> clock.advance(60_000)
    >>> limiter.allow("ada")
    True
"""

from collections.abc import Iterator
from contextlib import contextmanager

# pytest imports this module at every start. `ratelimit.web` is imported on use, because it needs a file that
# uninstalling the older `ratelimit` package deletes.
from .. import _process  # noqa: F401  Warns of that.
from .._ratelimit import ManualClock

__all__ = ["ManualClock", "clear_limits", "limits_off"]


@contextmanager
def limits_off() -> Iterator[None]:
    """Disables all `ratelimit.web` limits in all threads. Use it in `with`, or to decorate a sync function."""
    from ..web.limit import disabled_blocks

    disabled_blocks.append(None)
    try:
        yield
    finally:
        disabled_blocks.pop()


def clear_limits() -> None:
    """Resets the counters of every `ratelimit.web` limit in this process, including those kept in a store.

    Function stores and async Redis clients cannot be cleared this way; they are skipped with a warning.
    """
    from ..web._limiters import has_async_client, in_use, only_counts
    from ..web._report import report_once

    for limiter in list(in_use):
        if only_counts(limiter):
            report_once("not_cleared: clear_limits cannot clear a store that is a function. Empty its table yourself")
        elif has_async_client(limiter):
            report_once("not_cleared: clear_limits cannot use an async client of Redis. Write await limiter.aclear()")
        else:
            limiter.clear()
