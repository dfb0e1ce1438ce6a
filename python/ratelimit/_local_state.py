"""What this process remembers of the stores that `ratelimit.testing.clear_limits` cannot empty."""

from typing import Protocol
from weakref import WeakValueDictionary


class HasLocalState(Protocol):
    def _clear_local_state(self) -> None: ...


# By ID, because a user's subclass of a limiter need not be hashable.
owners: WeakValueDictionary[int, HasLocalState] = WeakValueDictionary()


def track_local_state(owner: HasLocalState) -> None:
    owners[id(owner)] = owner


def clear_local_state() -> None:
    for reference in owners.valuerefs():
        if (owner := reference()) is not None:
            owner._clear_local_state()
