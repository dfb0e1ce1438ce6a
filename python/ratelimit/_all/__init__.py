"""All-or-nothing checks across several limiters."""

from dataclasses import dataclass
from typing import Any, TypeAlias

from .._handle import Handle, Key
from .._ratelimit import Decision, Decisions, _check_all, _consume_all
from .._store import ClientStore, StoreFunction
from .._waiting.sleep import finish, finish_in_loop
from .held import Held

Part: TypeAlias = tuple[Handle, Key] | tuple[Handle, Key, int]
"""A limiter, a key, and an optional cost that defaults to 1."""

IMMUTABLE = frozenset((str, int, bytes))


@dataclass(frozen=True)
class AllDecisions:
    """The result of `check_all` and `consume_all`. Test `allowed`, which is also its truth value.

    Each part of an allowed result is open until `settle` or `cancel` closes it, so no part is corrected twice, even
    by concurrent threads. Without either call the estimate stays. A pickled or deep copy has no open parts.

    Args:
        decisions: One decision per part, or none after a denial.
        refusal: The denial with the longest wait, or None.
        index: The index of the denied part, or None.
    """

    # A slot keeps the open parts out of `vars`, and so out of pickles and JSON.
    __slots__ = ("__dict__", "__weakref__", "_parts")

    decisions: Decisions
    """One decision per part, in order. Empty after a denial."""
    refusal: Decision | None
    """The denial with the longest wait, or None if every part was allowed. Both are falsy, so test `allowed` or
    `refusal is not None`.
    """
    index: int | None
    """The index of the part that `refusal` belongs to, or None if every part was allowed."""

    @property
    def allowed(self) -> bool:
        """Whether the permits of all parts were taken."""
        return self.refusal is None

    def __bool__(self) -> bool:
        return self.allowed

    def settle(self, limiter: Handle, cost: int) -> int:
        """Settles each open part of a limiter to its actual cost, charging or refunding the difference.

        That closes the part, even if its store fails, so a second call does nothing. A denial has no open parts.

        Args:
            limiter: The limiter of one or more parts. For a view, pass any view of that limiter with equal policies.
            cost: The actual cost in permits, 0 to 2**32 - 1.

        Returns:
            The total change in permits taken: negative for a refund, and 0 if no part was open.

        Raises:
            ValueError: The limiter is in no part, or the cost is out of range. The parts stay open.
            TypeError: An argument has the wrong type. The parts stay open.

        Examples:
            >>> tokens = Limiter("bucket 10000 + 1/day")
            >>> held = check_all((tokens, "ada", 4000))
            >>> held.settle(tokens, 500), held.settle(tokens, 500), tokens.remaining("ada")
            (-3500, 0, 9500)
        """
        return self._held.settle(self._held.select(limiter, cost), cost)

    async def asettle(self, limiter: Handle, cost: int) -> int:
        """Settles each open part of a limiter to its actual cost, without blocking the event loop.

        That closes the part, so a second call does nothing. If the task is cancelled, settling continues in the
        background.

        Args:
            limiter: The limiter of one or more parts. For a view, pass any view of that limiter with equal policies.
            cost: The actual cost in permits, 0 to 2**32 - 1.

        Returns:
            The total change in permits taken: negative for a refund, and 0 if no part was open.

        Raises:
            ValueError: The limiter is in no part, or the cost is out of range. The parts stay open.
            TypeError: An argument has the wrong type. The parts stay open.
        """
        return await self._held.asettle(self._held.select(limiter, cost), cost)

    def cancel(self) -> int:
        """Settles all open parts to 0, because the work was not done.

        Returns:
            The total change in permits taken: negative, or 0 if no part was open.

        Raises:
            ValueError: The store of a part is a function, which cannot refund. The other parts are settled.
        """
        return self._held.settle(self._held.all(), 0)

    async def acancel(self) -> int:
        """Settles all open parts to 0, without blocking the event loop. It also works in a cancelled task.

        Returns:
            The total change in permits taken: negative, or 0 if no part was open.

        Raises:
            ValueError: The store of a part is a function, which cannot refund. The other parts are settled.
        """
        return await self._held.asettle(self._held.all(), 0)

    @property
    def _held(self) -> Held:
        return getattr(self, "_parts", None) or Held((), self.decisions)

    def __getstate__(self) -> dict[str, Any]:
        return vars(self)

    def __copy__(self) -> "AllDecisions":
        # A shallow copy shares the open parts.
        return self


def check_all(*parts: Part) -> AllDecisions:
    """Takes permits from several limiters, either from all or from none.

    Parts are checked in order and rolled back after a denial, so put the strictest limit first. This is not atomic: a
    concurrent call can be denied permits that are rolled back a moment later.

    Suppose that a call takes a user's last permit, and the team's limit then denies it. Until the rollback, another
    check of that user is denied too. In the same process that has no lasting effect: a waiting call does not give up
    because of such permits, and a check that they deny starts its lockout only if they stay taken. With a network
    store, that check waits for the outcome, at most until its own deadline. The same applies to the permits of a
    cancelled call that the store had already granted.

    There are two exceptions. A denial by `Limiter.check` always starts its lockout. Other processes do not know that a
    rollback is coming, so there the permits can end a wait or start a lockout.

    Args:
        *parts: `(limiter, key)` or `(limiter, key, cost)` tuples. The cost defaults to 1. Stores can be mixed.

    Returns:
        The combined result, which is truthy if every part was allowed.

    Raises:
        ValueError: A cost is out of range, or two parts have the same counters and key.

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
    return request.result(finish(_check_all(request.native), request))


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
    return request.result(await finish_in_loop(_check_all(request.native), request))


def consume_all(*parts: Part, timeout: float | None) -> AllDecisions:
    """Blocks until permits can be taken from all of several limiters, and takes them.

    No permits are held while waiting, and later calls of this process for the same keys cannot starve this one.

    The call waits in the queue of the part that denied it, and then tries the other parts again. Each attempt counts in
    `stats`. The timeout works like that of `consume`.

    Within one process, calls cannot deadlock, in whatever order they name their parts. A call that waits for one user's
    limit does not hold up other users who share another of its parts. A call can still starve if checks keep draining
    its keys, or if each of two keys is drained by calls that do not need the other. There is no order between
    processes, so small calls of other processes can starve a large one.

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
    return request.result(finish(_consume_all(request.native, timeout), request))


async def aconsume_all(*parts: Part, timeout: float | None) -> AllDecisions:
    """Waits asynchronously until permits can be taken from all of several limiters, and takes them.

    A cancelled task takes nothing. No permits are held while waiting, and later calls of this process for the same keys
    cannot starve this one. See `consume_all` for the details.

    Args:
        *parts: `(limiter, key)` or `(limiter, key, cost)` tuples. The cost defaults to 1. Stores can be mixed.
        timeout: The longest wait in seconds, or None to wait indefinitely. Required.

    Returns:
        The combined result, which is falsy after a timeout.

    Raises:
        RuntimeError: A limiter is closed, or its `max_waiters` calls are already waiting.
    """
    request = Parts(parts)
    return request.result(await finish_in_loop(_consume_all(request.native, timeout), request))


class Parts:
    """The normalized parts of one call, and the user code that the caller must run for their stores."""

    __slots__ = ("_clients", "_function", "native", "parts")

    def __init__(self, given: tuple[Part, ...]) -> None:
        self.parts: list[tuple[Handle, Key, int]] = []
        self._function: StoreFunction | None = None
        self._clients: tuple[ClientStore, ...] = ()
        has_stand_in = False
        for index, part in enumerate(given):
            limiter, key, cost = parse_part(index, part)
            self.parts.append((limiter, key if type(key) in IMMUTABLE else snapshot(key), cost))
            self._clients += limiter._clients
            # Only the last part can have a function store.
            self._function = limiter._function
            if limiter._stand_in is not None:
                has_stand_in = True
        self.native = self.parts
        if has_stand_in:
            self.native = [(limiter._stand_in or limiter, key, cost) for limiter, key, cost in self.parts]

    def result(self, fields: dict[str, Any]) -> AllDecisions:
        result = AllDecisions(**fields)
        object.__setattr__(result, "_parts", Held(self.parts, result.decisions))
        return result

    def require_sync(self, name: str) -> None:
        if self._function is not None and self._function.is_async:
            raise TypeError(f"the store is an async function, so {name} cannot call it: write await a{name}(...)")


def snapshot(key: Any) -> Any:
    """Copies the buffers in a key, which the caller may reuse before it settles."""
    if isinstance(key, tuple):
        for part in key:
            if type(part) not in IMMUTABLE:
                return tuple(map(snapshot, key))
        return key
    return bytes(key) if isinstance(key, (bytearray, memoryview)) else key


def parse_part(index: int, part: Any) -> tuple[Handle, Key, int]:
    match part:
        # A guard is faster than a class pattern.
        case (limiter, key) if isinstance(limiter, Handle):
            return limiter, key, 1
        case (limiter, key, cost) if isinstance(limiter, Handle):
            return limiter, key, cost
        # Only types are shown, because a key may be a secret.
        case tuple():
            kind = f"({', '.join(type(item).__name__ for item in part)})"
        case _:
            kind = type(part).__name__
    raise TypeError(f"part {index} is {kind}, must be (limiter, key) or (limiter, key, cost); for a list write *parts")
