"""Limiters that a `Limits` group hands out before it is configured. They take its configuration at first use.

At that moment a pending limiter takes over the state and the class of the real one, so it costs nothing afterwards.
"""

import weakref
from collections.abc import Callable
from typing import Any, SupportsIndex, TypeVar, cast

from .._concurrency import Concurrency
from .._handle import Handle, Stats
from .._ratelimit import _Handle
from .._shared import SharedLimiter

T = TypeVar("T")


def pending_limiter(find: Callable[[bool], T]) -> T:
    """Returns a limiter or `Concurrency` that becomes `find(True)` at its first use.

    `find(False)` returns the one of the current configuration without opening a store. It is called at once, so that a
    mistake raises where it is written.
    """
    pending: Any
    if isinstance(find(False), Concurrency):
        pending = object.__new__(PendingConcurrency)
    else:
        # The garbage collector cannot see a cycle through the native handle.
        pending = Handle.__new__(PendingLimiter, _Handle._deferred(lambda: bind(reference())), {})
        reference = weakref.ref(pending)
    pending._find = find
    return cast(T, pending)


def is_pending(limiter: object) -> bool:
    return isinstance(limiter, (PendingLimiter, PendingConcurrency))


def current(limiter: T, is_use: bool = False) -> T:
    """Returns a limiter that is not pending: this one, or unless `is_use` the one that it would become now."""
    find = vars(limiter).get("_find") if is_pending(limiter) else None
    if find is None:
        return limiter
    if not is_use:
        return cast(T, find(False))
    bind(limiter)
    return limiter


def bind(pending: Any) -> Any:
    """Turns a pending limiter into the real one, and returns that. Threads that race here agree on it."""
    state = vars(pending)
    if find := state.get("_find"):
        # The reference lets the group warn if a later configuration outdates the limiter.
        real = state.setdefault("_real", find(True))
        state.update({**vars(real), "_real": real})
        pending.__class__ = type(real)
        state.pop("_find", None)
    return state["_real"]


class Binding:
    """An attribute that only the real limiter has. Reading it is a use."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, pending: object, owner: type | None = None) -> Any:
        return self if pending is None else getattr(bind(pending), self._name)


def binding() -> Any:
    return Binding()


class PendingLimiter(SharedLimiter):
    """Creating a view, printing it and collecting its metrics are no use."""

    _function = binding()
    _clients = binding()
    _original = binding()
    _opened_with = binding()

    @property
    def policies(self) -> Any:
        return current(self).policies

    def with_limits(self, policies: Any, /) -> SharedLimiter:
        parsed = current(self).with_limits(policies).policies
        return pending_limiter(lambda is_use: current(self, is_use).with_limits(parsed))

    def stats(self) -> Stats:
        return current(self).stats()

    def _size(self) -> Any:
        return current(self)._size()

    def _cluster_status(self) -> Any:
        return current(self)._cluster_status()

    def __repr__(self) -> str:
        return repr(current(self))

    def __reduce_ex__(self, protocol: SupportsIndex, /) -> Any:
        return current(self, is_use=True).__reduce_ex__(protocol)


class PendingConcurrency(Concurrency):
    """The same for a concurrency limit."""

    _places = binding()
    _wide = binding()
    _clients = binding()
    _lease = binding()
    _name = binding()
    _original = binding()
    _has_store = binding()
    _is_shared = binding()
    _fails_open = binding()

    @property
    def limit(self) -> int:
        return current(self).limit

    def with_limit(self, limit: int, /) -> Concurrency:
        return pending_limiter(lambda is_use: current(self, is_use).with_limit(limit))

    def stats(self) -> Stats:
        return current(self).stats()

    def _cluster_status(self) -> Any:
        return current(self)._cluster_status()

    def __repr__(self) -> str:
        return repr(current(self))
