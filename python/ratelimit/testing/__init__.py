"""For tests of code with limits: a clock that moves only when you move it, and switches for web limits.

>>> from ratelimit import Limiter
>>> from ratelimit.testing import ManualClock
>>> clock = ManualClock()
>>> limiter = Limiter("1/minute", clock=clock)
>>> limiter.allow("ada"), limiter.allow("ada")
(True, False)
>>> clock.advance(60_000)
>>> limiter.allow("ada")
True

pytest finds the fixtures `manual_clock`, `no_rate_limits` and `fresh_rate_limits` automatically.
"""

from collections.abc import Iterator
from contextlib import contextmanager

from .._ratelimit import ManualClock
from ..web._limiters import has_async_client, in_use, only_counts
from ..web._report import report_once
from ..web.limit import disabled_blocks

__all__ = ["ManualClock", "clear_limits", "limits_off"]


@contextmanager
def limits_off() -> Iterator[None]:
    """Turns all limits of `ratelimit.web` off in all threads, for a `with` block or a decorated plain function."""
    disabled_blocks.append(None)
    try:
        yield
    finally:
        disabled_blocks.pop()


def clear_limits() -> None:
    """Forgets the counts of all limits of `ratelimit.web` that this process has, also those in a store."""
    for limiter in list(in_use):
        if only_counts(limiter):
            report_once("not_cleared: clear_limits cannot clear a store that is a function. Empty its table yourself")
        elif has_async_client(limiter):
            report_once("not_cleared: clear_limits cannot use an async client of Redis. Write await limiter.aclear()")
        else:
            limiter.clear()
