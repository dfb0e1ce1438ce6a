"""What the limiters of all stores have in common."""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, NamedTuple, NoReturn, ParamSpec, SupportsIndex, TypeAlias, TypeVar

from ._guard import Guard, decorate
from ._ratelimit import Decision, Decisions, _Handle
from ._sleep import finish, finish_in_loop, is_ready

if TYPE_CHECKING:
    from ._store import StoreFunction
    from ._through import RedisThrough

P = ParamSpec("P")
R = TypeVar("R")

Part: TypeAlias = str | int | bytes | bytearray | memoryview
Key: TypeAlias = Part | tuple[Part, ...]
"""What is limited: text (counted as its UTF-8), an integer (as its digits), bytes, or a tuple of these."""


class Kinds(NamedTuple):
    allowed: int
    denied: int
    saturated: int
    exceeds_limit: int


class Stats(Kinds):
    """The number of decisions of each kind since the limiter was made, as a tuple of four. `peek` is not counted."""

    busy: int = 0
    """Of all these, the decisions that were made without the store because it was busy."""
    failed: int = 0
    """Of all these, the decisions that were made without the store because it had failed."""

    def __repr__(self) -> str:
        text = super().__repr__()
        return f"{text[:-1]}, busy={self.busy}, failed={self.failed})" if self.busy or self.failed else text


class Handle(_Handle):
    """The methods that `Limiter` and `SharedLimiter` share."""

    __slots__ = ()

    _function: "StoreFunction | None" = None
    _clients: "tuple[RedisThrough, ...]" = ()
    _original: Any = None
    """For a view, the limiter that has the counts."""

    def __reduce_ex__(self, protocol: SupportsIndex, /) -> str | tuple[Any, ...]:
        # The policies of the original name the counts in a store.
        return (self._original.with_limits, (self.policies,)) if self._original else super().__reduce_ex__(protocol)

    def check(self, key: Key, cost: int = 1) -> Decision:
        """Decides now, and takes `cost` permits if the answer is yes."""
        if self._function is not None:
            self._function.require_sync("check", "acheck(key)")
        return finish(self._check(key, cost), self)

    async def acheck(self, key: Key, cost: int = 1) -> Decision:
        """Does the same as `check`, while the event loop goes on."""
        call = self._check(key, cost)
        return call if is_ready(call) and not self._clients else await finish_in_loop(call, self)

    async def acheck_many(self, keys: Iterable[Key], cost: int = 1) -> Decisions:
        """Does the same as `check_many`, while the event loop goes on."""
        return await finish_in_loop(self._check_many(keys, cost), self)

    async def apeek(self, key: Key, cost: int = 1) -> Decision:
        """Does the same as `peek`, while the event loop goes on."""
        return await finish_in_loop(self._peek(key, cost), self)

    async def aremaining(self, key: Key) -> int:
        """Does the same as `remaining`, while the event loop goes on."""
        return await finish_in_loop(self._remaining(key), self)

    async def arefund(self, key: Key, decision: Decision) -> int:
        """Does the same as `refund`, while the event loop goes on."""
        return await finish_in_loop(self._refund(key, decision), self)

    async def areset(self, key: Key) -> bool:
        """Does the same as `reset`, while the event loop goes on."""
        return await finish_in_loop(self._reset(key), self)

    async def aclear(self) -> None:
        """Does the same as `clear`, while the event loop goes on."""
        await finish_in_loop(self._clear(), self)

    def charge(self, key: Key, cost: int) -> Decision:
        """Books a cost that is known only afterwards, even if it goes above the limit. `stats` does not count it.

        A bucket carries the debt on, a window forgets it when it ends. The decision is false, and nothing is booked,
        only if the limiter has no room for the key or the limit is 0.

        >>> traffic = Limiter("bucket 10 + 1/s", clock=ManualClock())
        >>> traffic.charge("ada", 25).remaining, traffic.check("ada").retry_after
        (0, 16.0)
        """
        return finish(self._charge(key, cost), self)

    async def acharge(self, key: Key, cost: int) -> Decision:
        """Does the same as `charge`, while the event loop goes on."""
        return await finish_in_loop(self._charge(key, cost), self)

    def settle(self, key: Key, decision: Decision, cost: int) -> int:
        """Corrects what a decision took to the true `cost`, from 0. Call it once for a decision.

        Returns the permits that were charged, or as a negative number those that were given back.

        >>> tokens = Limiter("bucket 60000/minute", clock=ManualClock())
        >>> held = tokens.check("ada", cost=4000)
        >>> tokens.settle("ada", held, 500), tokens.remaining("ada")
        (-3500, 59500)
        """
        return finish(self._settle(key, decision, cost), self)

    async def asettle(self, key: Key, decision: Decision, cost: int) -> int:
        """Does the same as `settle`, while the event loop goes on."""
        return await finish_in_loop(self._settle(key, decision, cost), self)

    def block(self, key: Key, *, seconds: float | None = None, ms: int | None = None) -> Decision:
        """Refuses a key for so many `seconds` or `ms`, up to 366 days. Returns what `peek` returns after it.

        Blocks neither add up nor shorten each other. The counts stay. `reset` ends a block.

        >>> calls = Limiter("100/minute", clock=ManualClock())
        >>> calls.block("api.example.com", seconds=30).retry_after, calls.check("api.example.com").blocked
        (30.0, True)
        """
        return finish(self._block(key, seconds, ms), self)

    async def ablock(self, key: Key, *, seconds: float | None = None, ms: int | None = None) -> Decision:
        """Does the same as `block`, while the event loop goes on."""
        return await finish_in_loop(self._block(key, seconds, ms), self)

    def ready(self, timeout: float | None = 5) -> None:
        """Returns when a write to the store has worked. For start-up and health checks.

        After `timeout` seconds it raises a ConnectionError with the cause.

        >>> shared("1/day", name="login", store="memory://").ready(timeout=5)
        """
        if self._function is not None:
            self._function.require_sync("ready", "aready()")
        finish(self._ready(timeout), self)

    async def aready(self, timeout: float | None = 5) -> None:
        """Does the same as `ready`, while the event loop goes on."""
        await finish_in_loop(self._ready(timeout), self)

    def stats(self) -> Stats:
        """Returns the number of decisions of each kind since the limiter was made.

        >>> limiter = Limiter("1/day")
        >>> limiter.allow("ada"), limiter.allow("ada")
        (True, False)
        >>> limiter.stats()
        Stats(allowed=1, denied=1, saturated=0, exceeds_limit=0)
        """
        counts = self._counts()
        stats = Stats(*counts[:4])
        stats.busy, stats.failed = counts[4:]
        return stats

    def consume(self, key: Key, cost: int = 1, *, timeout: float | None) -> Decision:
        """Waits until the permits are taken, at most `timeout` seconds; with None for ever.

        The calls that wait for a key get their permits in the order in which they came. A call whose wait is known to
        be longer than its timeout fails at once: its decision is false, and `timed_out` is set. It has taken nothing.

        >>> limiter = Limiter("bucket 2 + 100/second")
        >>> [limiter.consume("api.example.com", timeout=5).allowed for _ in range(3)]
        [True, True, True]
        """
        if self._function is not None:
            self._function.require_sync("consume", "aconsume(key, timeout=5)")
        return finish(self._consume(key, cost, timeout), self)

    async def aconsume(self, key: Key, cost: int = 1, *, timeout: float | None) -> Decision:
        """Does the same as `consume`, while the event loop goes on. It works with asyncio and trio.

        A task that is cancelled takes nothing.

        >>> import asyncio
        >>> asyncio.run(Limiter("1/hour").aconsume("ada", timeout=5)).remaining
        0
        """
        call = self._consume(key, cost, timeout)
        return call if is_ready(call) and not self._clients else await finish_in_loop(call, self)

    def slot(self, key: Key, cost: int = 1, *, timeout: float | None) -> Guard:
        """Guards a block like `guard`, but waits for the permits as `consume` does. The block itself may take longer.

        >>> with Limiter("1/minute").slot("api.example.com", timeout=5) as decision:
        ...     decision.remaining
        0
        """
        return Guard(self, key, cost, timeout=timeout)

    def guard(self, key: Key, cost: int = 1) -> Guard:
        """Guards a block with `with` or `async with`: takes `cost` permits at its start, or raises RateLimited.

        >>> limiter = Limiter("10/minute")
        >>> with limiter.guard("ada", cost=3) as decision:
        ...     decision.remaining
        7
        """
        return Guard(self, key, cost)

    def limit(
        self, *wrong: NoReturn, key: Key | Callable[..., Key] | None = None, cost: int | Callable[..., int] = 1
    ) -> Callable[[Callable[P, R]], Callable[P, R]]:
        """Decorates a function, plain or async: each call takes permits first, or raises RateLimited.

        `key` and `cost` are values, or functions of the call's arguments. Without a key all calls of the function share
        one limit. On a web handler that means all clients: use `ratelimit.web` there.

        >>> limiter = Limiter("2/hour")
        >>> @limiter.limit(key=lambda user: user)
        ... def greet(user: str) -> str:
        ...     return f"hello {user}"
        >>> greet("ada"), limiter.remaining("ada")
        ('hello ada', 1)
        """

        if wrong:
            given: Any = wrong[0]
            rule = (
                "write @limiter.limit() with its parentheses"
                if callable(given)
                else (
                    'this limiter has its limit already. Write @limiter.limit(key=...) or @ratelimit.limit("5/minute")'
                )
            )
            raise TypeError(rule)

        def decorator(function: Callable[P, R]) -> Callable[P, R]:
            return decorate(self, function, key, cost)

        return decorator
