"""The limiters of one RateLimit: made from its text, or from each text that its function returns."""

import re
from collections.abc import Iterable
from typing import Any, TypeAlias
from weakref import WeakSet

from .._limiter import Limiter
from .._ratelimit import DEFAULT_MAX_IDENTITIES, Policy
from .._shared import SharedLimiter, shared
from .options import Options

Policies: TypeAlias = str | Policy | Iterable[Policy]
AnyLimiter: TypeAlias = Limiter | SharedLimiter

STORE_OPTIONS = ("store", "on_store_error", "deadline_ms")
LIMITER_OPTIONS = ("max_identities", "clock", "lockout_ms", *STORE_OPTIONS)

in_use: "WeakSet[AnyLimiter]" = WeakSet()
"""The limiters of all limits, which `ratelimit.testing` clears."""


class Limiters:
    """Makes limiters with the options of a limit."""

    def __init__(self, options: Options) -> None:
        self.options: dict[str, Any] = {
            name: value for name, value in options.items() if name in LIMITER_OPTIONS and value is not None
        }
        if self.options.get("max_identities") == DEFAULT_MAX_IDENTITIES:
            del self.options["max_identities"]
        self._name = options.get("name") or ""
        self._by_policies: dict[tuple[Policy, ...], AnyLimiter] = {}
        if "store" not in self.options:
            if given := [name for name in STORE_OPTIONS if name in self.options]:
                advice = 'For a limiter or its views give the option to shared(...). For a text add store="memory://"'
                raise TypeError(f"{given[0]} is given without a store. {advice}")
        elif not self._name:
            raise TypeError('store is given without a name, which tells limits in a store apart. Add name="api"')
        elif "clock" in self.options:
            raise TypeError("clock cannot be given with store, because a store has its own time")

    def make(self, policies: Policies, suffix: str = "") -> AnyLimiter:
        """Makes a limiter. In a store its name is that of the limit and `suffix`."""
        if "store" in self.options:
            return shared(policies, name=self._name + suffix, **self.options)
        return Limiter(policies, **self.options)

    def of_plan(self, given: Policies) -> AnyLimiter:
        """Returns the same limiter for the same policies, however they are written, also to two threads at once."""
        policies = Limiter(given, max_identities=1).policies
        if policies not in self._by_policies:
            # A store that is a function tells limits apart by their names only.
            suffix = re.sub(r"\W+", "-", f" {policies[0]}") if callable(self.options.get("store")) else ""
            self._by_policies.setdefault(policies, self.make(policies, suffix))
        return self._by_policies[policies]


def only_counts(limiter: AnyLimiter) -> bool:
    """Says whether the store is a function, which can neither give back nor forget."""
    return isinstance(limiter, SharedLimiter) and limiter.only_counts


def has_async_client(limiter: AnyLimiter) -> bool:
    """Says whether the store is Redis through a client that needs an event loop."""
    return any(client._is_async for client in limiter._clients)
