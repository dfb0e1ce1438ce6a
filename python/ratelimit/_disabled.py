"""Limiters that are disabled for good."""

from ._handle import Handle
from ._shared import SharedLimiter


def always_allowing(limiter: SharedLimiter) -> SharedLimiter:
    """Returns a limiter with the same name and policies that allows every call and counts none, as do its views.

    It behaves as every limiter does within `limits_off(everything=True)`. The given limiter is unchanged.
    """
    return Handle.__new__(SharedLimiter, limiter._disabled(), {})
