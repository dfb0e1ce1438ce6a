"""Adjustments that several peers need. Each names its row of differences.md in brackets."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from counters import counters
from description import Application, Limit
from traffic import Message, trace


def send_with_free_denial(site, message: Message) -> int:
    """[denials] Restores the peer's counters if it denies a request before the view."""
    before = counters.copy()
    status = site.send(message)
    if status == 429 and "view" not in trace.steps:
        counters.clear()
        counters.update(before)
    return status


def is_free_preflight(app: Application) -> bool:
    """[preflights]"""
    return trace.request.method == "OPTIONS" and trace.request.cors == "preflight" and not app.counts_preflight


def methods_of(limit: Limit) -> list[str] | None:
    """[HEAD]"""
    if "GET" in limit.methods:
        return [*limit.methods, "HEAD"]
    return list(limit.methods) or None


class Overrides:
    """[other methods] A value for the peer's `override_defaults` that is false outside the limit's methods."""

    is_suspended = False

    def __init__(self, limit: Limit) -> None:
        self.limit = limit

    def __bool__(self) -> bool:
        if self.limit.keeps_defaults or Overrides.is_suspended:
            return False
        return not self.limit.methods or trace.request.method in methods_of(self.limit)

    @classmethod
    @contextmanager
    def suspended(cls) -> Iterator[None]:
        """Makes the peer select the limits that are replaced, too."""
        cls.is_suspended = True
        try:
            yield
        finally:
            cls.is_suspended = False


class EarlyEnds:
    """[early ends] Separate counters under the policies of the peer's replaced limits. An empty key is free."""

    def __init__(self, peer) -> None:
        self.peer = peer
        self.seen = set()

    def is_used_up(self, limit, route: str, find_key: Callable[[], str | None]) -> bool:
        key = find_key()
        return bool(key) and not self.peer.limiter.test(limit.limit, "early", route, key, cost=limit.cost)

    def prepare(self, limit, route: str, find_key: Callable[[], str | None]) -> Callable[..., None]:
        """Returns the function to call if the request ends early."""
        key_before = find_key()
        limit_on_route = (limit.limit.multiples, route)

        def count(is_refunded: bool = False) -> None:
            # Until a route's first early end, we do not call the key function in advance.
            key = key_before if limit_on_route in self.seen else find_key()
            self.seen.add(limit_on_route)
            if key and not is_refunded:
                self.peer.limiter.hit(limit.limit, "early", route, key, cost=limit.cost)

        return count
