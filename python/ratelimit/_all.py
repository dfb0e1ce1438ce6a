"""All-or-nothing checks across several limiters."""

from dataclasses import dataclass
from typing import Any, TypeAlias

from ._handle import Handle, Key
from ._ratelimit import Decision, Decisions, _check_all, _consume_all
from ._sleep import finish, finish_in_loop

Part: TypeAlias = tuple[Handle, Key] | tuple[Handle, Key, int]
"""A limiter, a key, and an optional cost that defaults to 1."""


@dataclass(frozen=True)
class AllDecisions:
    """The result of `check_all` and `consume_all`. It is truthy if every part was allowed.

    Args:
        decisions: One decision per part, or none after a denial.
        refusal: The denial with the longest wait, or None.
        index: The index of the denied part, or None.
    """

    decisions: Decisions
    """One decision per part, in order, for use with `settle` or `refund`. Empty after a denial."""
    refusal: Decision | None
    """The denial with the longest wait, or None if every part was allowed."""
    index: int | None
    """The index of the part that `refusal` belongs to, or None if every part was allowed."""

    @property
    def allowed(self) -> bool:
        """Whether the permits of all parts were taken."""
        return self.refusal is None

    def __bool__(self) -> bool:
        return self.allowed


def check_all(*parts: Part) -> AllDecisions:
    """Takes permits from several limiters, either from all or from none.

    Parts are checked in order and rolled back after a denial, so put the strictest limit first. This is not atomic: a
    concurrent call can be denied permits that are rolled back a moment later.

    Args:
        *parts: `(limiter, key)` or `(limiter, key, cost)` tuples. The cost defaults to 1. Stores can be mixed.

    Returns:
        The combined result, which is truthy if every part was allowed.

    Examples:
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
    """Takes permits from several limiters, either from all or from none, without blocking the event loop.

    A cancelled task takes nothing. Parts are checked in order and rolled back after a denial, so put the strictest
    limit first. This is not atomic: a concurrent call can be denied permits that are rolled back a moment later.

    Args:
        *parts: `(limiter, key)` or `(limiter, key, cost)` tuples. The cost defaults to 1. Stores can be mixed.

    Returns:
        The combined result, which is truthy if every part was allowed.
    """
    request = Parts(parts)
    return AllDecisions(**await finish_in_loop(_check_all(request.parts), request))


def consume_all(*parts: Part, timeout: float | None) -> AllDecisions:
    """Blocks until permits can be taken from all of several limiters, and takes them.

    No permits are held while waiting, and waiters are not served in FIFO order.

    Args:
        *parts: `(limiter, key)` or `(limiter, key, cost)` tuples. The cost defaults to 1. Stores can be mixed.
        timeout: The longest wait in seconds, or None to wait indefinitely. Required.

    Returns:
        The combined result, which is falsy after a timeout.

    Raises:
        RuntimeError: A limiter is closed, or its `max_waiters` calls are already waiting.

    Examples:
        >>> requests, tokens = Limiter("bucket 1 + 100/second"), Limiter("bucket 60000/minute")
        >>> [consume_all((requests, "ada"), (tokens, "ada", 4000), timeout=5).allowed for _ in range(2)]
        [True, True]
    """
    request = Parts(parts)
    request.require_sync("consume_all")
    return AllDecisions(**finish(_consume_all(request.parts, timeout), request))


async def aconsume_all(*parts: Part, timeout: float | None) -> AllDecisions:
    """Waits asynchronously until permits can be taken from all of several limiters, and takes them.

    A cancelled task takes nothing. No permits are held while waiting, and waiters are not served in FIFO order.

    Args:
        *parts: `(limiter, key)` or `(limiter, key, cost)` tuples. The cost defaults to 1. Stores can be mixed.
        timeout: The longest wait in seconds, or None to wait indefinitely. Required.

    Returns:
        The combined result, which is falsy after a timeout.

    Raises:
        RuntimeError: A limiter is closed, or its `max_waiters` calls are already waiting.
    """
    request = Parts(parts)
    return AllDecisions(**await finish_in_loop(_consume_all(request.parts, timeout), request))


class Parts:
    """The normalized parts of one call, and the user code that the caller must run for their stores."""

    def __init__(self, given: tuple[Part, ...]) -> None:
        self.parts = [parse_part(index, part) for index, part in enumerate(given)]
        # Only the last part can have a function store.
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
