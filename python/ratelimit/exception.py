"""The exception of the older `ratelimit` package, at its original import path."""

from typing import Any


class RateLimitException(Exception):
    """Raised when a function decorated with `limits` exceeds its limit.

    This is for compatibility with the older `ratelimit` package. `Limiter` and `shared` use `RateLimited` instead.

    Args:
        message: The error message.
        period_remaining: The seconds until the function may be called again.
    """

    def __init__(self, message: str, period_remaining: float) -> None:
        super().__init__(message)
        self.period_remaining = period_remaining
        """The seconds until the function may be called again."""

    def __reduce__(self) -> tuple[type["RateLimitException"], tuple[Any, ...]]:
        return type(self), (*self.args, self.period_remaining)
