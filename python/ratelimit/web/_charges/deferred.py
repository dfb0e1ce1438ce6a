"""The default limits that a request has skipped, because its route has a limit that replaces them."""

from collections.abc import Awaitable, Callable
from typing import NamedTuple

from .._request import Request
from .._rule.limit import Limit
from . import Charges


class ReplacedDefault(NamedTuple):
    """A default limit that is deferred until the request reaches the limit of its route."""

    limit: Limit
    request: Request
    count_early_end: Callable[[int], Awaitable[None]]
    """Takes the status of a response that has come before that limit."""


class DeferredDefaults(Charges):
    """What `defaults.py` needs to replace a default limit with a route's own."""

    has_default = False
    """Whether an overridable application-wide limit applies."""
    replaced: tuple[ReplacedDefault, ...]
    """The default limits that are deferred to a limit which the request has not reached."""
    declined: tuple[object, ...] = ()
    """The limits that were expected to replace the defaults, but have selected a concurrency limit."""

    def meet_default(self) -> None:
        self.has_default = True

    def defer(self, default: ReplacedDefault) -> None:
        self.replaced += (default,)

    def drop_deferred(self, limit: Limit) -> None:
        """Drops the defaults that were deferred to this limit."""
        replaced, self.replaced = self.replaced, ()
        for default in replaced:
            if limit not in default.request.route().overriding:
                self.replaced += (default,)

    def decline(self, limit: Limit) -> None:
        self.declined += (limit,)

    def resume(self, default: ReplacedDefault) -> None:
        """Undoes `defer`, because the default applies after all."""
        self.replaced = tuple(other for other in self.replaced if other is not default)
        self.release_names(default.limit._rule)

    async def count_early_end(self, status: int, can_wait: bool) -> None:
        """Counts a request that the application has rejected before the limit which replaces its defaults."""
        replaced, self.replaced = self.replaced, ()
        # Valid clients get cache hits and server errors too, and must not be locked out by them.
        is_early_end = 300 <= status <= 499 and status != 304
        if is_early_end and self.denial is None:
            for default in replaced:
                default.request.end(can_wait)
                await default.count_early_end(status)
