"""Takes permits from several limiters, or from none."""

from dataclasses import dataclass
from typing import Any, TypeAlias

from ._handle import Handle, Key
from ._ratelimit import Decision, Decisions, _check_all, _consume_all
from ._sleep import finish, finish_in_loop

Part: TypeAlias = tuple[Handle, Key] | tuple[Handle, Key, int]
"""A limiter, a key, and a cost that is 1 if it is left out."""


@dataclass(frozen=True)
class AllDecisions:
    """The answer of `check_all` and `consume_all`. True if all parts were allowed."""

    decisions: Decisions
    """The decision of each part, in their order, such as for `settle`. Empty after a refusal."""
    refusal: Decision | None
    """The refusal with the longest wait, or None."""
    index: int | None
    """The part that `refusal` belongs to, or None."""

    @property
    def allowed(self) -> bool:
        """Whether the permits of all parts were taken."""
        return self.refusal is None

    def __bool__(self) -> bool:
        return self.allowed


def check_all(*parts: Part) -> AllDecisions:
    """Takes the permits of all parts or of none. A part is `(limiter, key)` or `(limiter, key, cost)`, in any store.

    It checks in order, and gives back at a refusal, so put the narrowest limit first. It is not isolated: another call
    can be refused for permits that come back a moment later.

    >>> requests, tokens = Limiter("sliding 10/hour"), Limiter("sliding 5000/hour")
    >>> [decision.remaining for decision in check_all((requests, "ada"), (tokens, "ada", 4000)).decisions]
    [9, 1000]
    >>> got = check_all((requests, "ada"), (tokens, "ada", 4000))
    >>> bool(got), got.index, requests.remaining("ada")
    (False, 1, 9)
    """
    request = Parts(parts)
    request.require_sync("check_all")
    return AllDecisions(**finish(_check_all(request.parts), request))


async def acheck_all(*parts: Part) -> AllDecisions:
    """Does the same as `check_all`, while the event loop goes on. A task that is cancelled takes nothing."""
    request = Parts(parts)
    return AllDecisions(**await finish_in_loop(_check_all(request.parts), request))


def consume_all(*parts: Part, timeout: float | None) -> AllDecisions:
    """Waits until `check_all` succeeds, at most `timeout` seconds; with None for ever.

    It holds no permits while it waits, and promises no order among the calls that wait.

    >>> requests, tokens = Limiter("bucket 1 + 100/second"), Limiter("bucket 60000/minute")
    >>> [consume_all((requests, "ada"), (tokens, "ada", 4000), timeout=5).allowed for _ in range(2)]
    [True, True]
    """
    request = Parts(parts)
    request.require_sync("consume_all")
    return AllDecisions(**finish(_consume_all(request.parts, timeout), request))


async def aconsume_all(*parts: Part, timeout: float | None) -> AllDecisions:
    """Does the same as `consume_all`, while the event loop goes on. A task that is cancelled takes nothing."""
    request = Parts(parts)
    return AllDecisions(**await finish_in_loop(_consume_all(request.parts, timeout), request))


class Parts:
    """The parts of one call, each with its cost, and what the caller has to run for their stores."""

    def __init__(self, given: tuple[Part, ...]) -> None:
        self.parts = [parse_part(index, part) for index, part in enumerate(given)]
        # A function can only be the store of the last part.
        self._function = self.parts[-1][0]._function if given else None
        self._clients = tuple(client for limiter, _, _ in self.parts for client in limiter._clients)

    def require_sync(self, name: str) -> None:
        if self._function is not None and self._function.is_async:
            raise TypeError(f"the store is an async function, so {name} cannot call it: write await a{name}(...)")


def parse_part(index: int, part: Any) -> tuple[Handle, Key, int]:
    match part:
        case (Handle() as limiter, key):
            return limiter, key, 1
        case (Handle() as limiter, key, cost):
            return limiter, key, cost
        # Only types are shown, because a key may be a secret.
        case tuple():
            kind = f"({', '.join(type(item).__name__ for item in part)})"
        case _:
            kind = type(part).__name__
    raise TypeError(f"part {index} is {kind}, must be (limiter, key) or (limiter, key, cost); for a list write *parts")
