"""The limiter that many processes share through a store."""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, Literal, TypeAlias

from ._cluster import Cluster
from ._handle import Handle, Key
from ._ratelimit import DEFAULT_DEADLINE_MS, DEFAULT_MAX_IDENTITIES, DEFAULT_MAX_WAITERS, Decision, Decisions, Policy
from ._sleep import finish
from ._store import StoreFunction
from ._through import RedisThrough

if TYPE_CHECKING:
    from typing_extensions import Self

POSITIONAL = ("name", "store", "deadline_ms", "on_store_error", "refusal_memory_ms", "max_identities", "max_waiters")

Increment: TypeAlias = Callable[[str, int, int], Any]
"""A store of your own: adds 1 to the count of a key in a window, and returns the new count. It may be async."""


class SharedLimiter(Handle):
    """A limiter that many processes share. `shared` makes it.

    A method blocks its thread while the store answers. The same method with an `a` before its name is awaited instead,
    in asyncio or trio. `stats` and `close` concern this object, all other methods concern all processes.
    """

    def __new__(cls, policies: str | Policy | Iterable[Policy], *values: Any, **options: Any) -> "Self":
        options.update(zip(POSITIONAL, values, strict=False))
        store = options["store"]
        if isinstance(store, RedisThrough):
            options["store"] = store._outbox
        limiter = super().__new__(cls, policies, options)
        if isinstance(store, RedisThrough):
            limiter._clients = (store,)
        elif callable(store):
            limiter._function = StoreFunction(store)
        return limiter

    @property
    def name(self) -> str:
        """The name. Processes that use the same one, with the same policies and store, share the limit."""
        return self._name

    @property
    def only_counts(self) -> bool:
        """Whether the store is a function. Then `check` works, but not `peek`, `refund` and the others."""
        return self._function is not None

    def with_limits(self, policies: str | Policy | Iterable[Policy], /) -> "SharedLimiter":
        """Returns a view that judges the same counts by other limits, as `Limiter.with_limits` does.

        It does not ask the store, and its limits are not stored. So processes need not agree on them.
        """
        view = Handle.__new__(SharedLimiter, self._view(policies), {})
        vars(view).update(vars(self), _original=self._original or self)
        return view

    def allow(self, key: Key, cost: int = 1) -> bool:
        """Does the same as `check`, but returns only whether it was allowed."""
        return bool(self.check(key, cost))

    def check_many(self, keys: Iterable[Key], cost: int = 1) -> Decisions:
        """Checks keys in their order. A key that is there twice is checked twice."""
        if self._function is not None:
            self._function.require_sync("check_many", "acheck_many(keys)")
        return finish(self._check_many(keys, cost), self)

    def peek(self, key: Key, cost: int = 1) -> Decision:
        """Returns the decision that `check` would return, and takes nothing."""
        return finish(self._peek(key, cost), self)

    def remaining(self, key: Key) -> int:
        """Returns the largest cost that `check` would allow now."""
        return finish(self._remaining(key), self)

    def refund(self, key: Key, decision: Decision) -> int:
        """Gives back what an allowed decision took, unless time has given it back already. Returns the permits."""
        return finish(self._refund(key, decision), self)

    def reset(self, key: Key) -> bool:
        """Forgets a key and what it has used. Returns whether the store held the key."""
        return finish(self._reset(key), self)

    def clear(self) -> None:
        """Forgets all keys of this limit. The counts of `stats` stay."""
        finish(self._clear(), self)

    def __repr__(self) -> str:
        text = "; ".join(map(str, self.policies))
        if self._original:
            return f"{self._original!r}.with_limits('{text}')"
        return f"SharedLimiter('{text}', name={self.name!r})"


def shared(
    policies: str | Policy | Iterable[Policy],
    /,
    *,
    name: str,
    store: str | Cluster | RedisThrough | Increment,
    deadline_ms: int = DEFAULT_DEADLINE_MS,
    on_store_error: Literal["allow", "deny", "local"] = "allow",
    refusal_memory_ms: int = 1000,
    max_identities: int = DEFAULT_MAX_IDENTITIES,
    max_waiters: int = DEFAULT_MAX_WAITERS,
    lockout_ms: int | None = None,
) -> SharedLimiter:
    """Makes a limiter for all processes that use the same `name`, `policies` and `store`, also on other machines.

    `store` is an address: `"memory://"`, `"file:///run/app/limits"`, `"redis://cache:6379"` or
    `"cluster://a:7946,b:7946"`. With an address it is cheap to make the same limiter again, such as for each request.
    `redis_through` makes a store of your own client of Redis.

    `store` can also be a `Cluster`, or a function of yours for any database: `increment(key, window, expires_at_ms)`
    adds 1 to the count of `key` in the window with that number, and returns the new count. It may be async. It serves
    one fixed window, and calls that take one permit.

    A call waits at most `deadline_ms` for the store. While the store is busy, this process counts alone, for at most
    `max_identities` keys. While it has failed, `on_store_error` decides: `"allow"`, `"deny"`, or `"local"` to count
    alone. A refused key is refused without asking the store again, for at most `refusal_memory_ms`. At most
    `max_waiters` calls of this process wait at the same time.

    With `lockout_ms`, a check that is denied blocks its key for so long, in all processes.

    >>> counts = {}
    >>> def increment(key: str, window: int, expires_at_ms: int) -> int:
    ...     counts[key, window] = counts.get((key, window), 0) + 1
    ...     return counts[key, window]
    >>> limiter = shared("1/day", name="login", store=increment)
    >>> limiter.allow("ada"), limiter.allow("ada")
    (True, False)
    """
    lockout = {} if lockout_ms is None else {"lockout_ms": lockout_ms}
    return SharedLimiter(
        policies, name, store, deadline_ms, on_store_error, refusal_memory_ms, max_identities, max_waiters, **lockout
    )
