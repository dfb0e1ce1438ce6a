"""The limiters that `ratelimit.testing.clear_limits` clears by default."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

from ._concurrency import Concurrency
from ._limiter import Limiter
from ._ratelimit import Policy
from ._shared import SharedLimiter, shared

MAX_RETURNED = 1024
"""How many distinct limits are remembered for one plan function."""

LimitId = tuple[str, str | tuple[Policy, ...], str | None]
"""The name, the policies, and the URL unless the store is an object."""


class Returned:
    """Where a limit has counters. It holds no limiter, which would keep a file or connection open."""

    __slots__ = ("earlier", "max_identities", "store")

    def __init__(self, store: Any, max_identities: int) -> None:
        self.store, self.max_identities = store, max_identities
        self.earlier: WeakSet[Any] | None = None
        """Other store objects, held weakly because a program may create one for each request."""

    def move_to(self, store: Any) -> None:
        if self.earlier is None:
            self.earlier = WeakSet()
        self.earlier.add(self.store)
        self.store = store


class Owner:
    """The limiters that a `Limits` group has created in one store, over all its configurations."""

    def __init__(self) -> None:
        self.limiters: WeakSet[SharedLimiter | Concurrency] = WeakSet()


class InUse:
    """A weak set of limiters. It reopens those that a plan function has returned, whose counters outlive them."""

    def __init__(self) -> None:
        self._limiters: WeakSet[Limiter | SharedLimiter | Concurrency] = WeakSet()
        self._returned: WeakKeyDictionary[object, dict[LimitId, Returned]] = WeakKeyDictionary()
        self.has_overflowed = False
        """Whether a limit could not be remembered since the last `to_clear`."""

    def add(self, limiter: Limiter | SharedLimiter | Concurrency, plan: object = None) -> None:
        """Adds a limiter. With `plan`, its place in a store is remembered for as long as that object lives."""
        self._limiters.add(limiter)
        if plan is None or not isinstance(limiter, SharedLimiter) or limiter._opened_with is None:
            return
        store, max_identities, _ = limiter._opened_with
        limits = self._returned.get(plan) or self._returned.setdefault(plan, {})
        identity = identify(limiter, limiter._opened_with)
        if known := limits.get(identity):
            if known.store != store and limiter._function is None:
                known.move_to(store)
        elif len(limits) < MAX_RETURNED:
            limits[identity] = Returned(store, max_identities)
        else:
            self.has_overflowed = True

    def forget(self, owner: "Owner") -> None:
        """Forgets a store that its group has left, which may be the one of production."""
        for identity in self._returned.pop(owner, {}):
            for of_plan in list(self._returned.values()):
                of_plan.pop(identity, None)
        self._limiters -= owner.limiters

    def clear(self) -> None:
        self._limiters.clear()
        self._returned.clear()

    def to_clear(self) -> Iterator[Limiter | SharedLimiter | Concurrency]:
        """Yields the limiters to clear. Dropped ones are then forgotten, because their store may end with the test."""
        live = list(self._limiters)
        yield from live
        self.has_overflowed = False
        kept = {identify(it, it._opened_with) for it in live if isinstance(it, SharedLimiter) and it._opened_with}
        for limits in list(self._returned.values()):
            for identity, known in list(limits.items()):
                name, policies, url = identity
                # A live limiter is not added again, and may be dropped after further requests.
                if identity not in kept:
                    limits.pop(identity, None)
                elif url:
                    continue
                for store in (known.store, *(known.earlier or ())):
                    # The directory of a file store may be gone, and its counters with it.
                    with suppress(FileNotFoundError):
                        yield shared(policies, name=name, store=store, max_identities=known.max_identities)


def identify(limiter: SharedLimiter, opened_with: tuple[Any, int, str | None]) -> LimitId:
    store, _, text = opened_with
    # A string is much faster to hash and compare.
    return limiter._name, text or limiter.policies, store if isinstance(store, str) else None
