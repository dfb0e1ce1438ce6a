"""A swap store over a dict, whose functions a test can hook."""

import threading
from collections.abc import Callable
from typing import Any
from uuid import uuid4

from ratelimit import SharedLimiter, SwapStore, shared, swap_store


class Table:
    """Records each call of `load` and `swap`, and runs `hook(name)` before it."""

    def __init__(self) -> None:
        self.values: dict[str, str] = {}
        self.expiries: dict[str, int] = {}
        self.calls: list[str] = []
        self.hook: Callable[[str], object] = lambda name: None
        self._lock = threading.Lock()

    def load(self, key: str) -> str | None:
        self.calls.append("load")
        self.hook("load")
        return self.values.get(key)

    def swap(self, key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
        self.calls.append("swap")
        self.hook("swap")
        with self._lock:
            if self.values.get(key) != old:
                return False
            self.values[key], self.expiries[key] = new, expires_at_ms
            return True

    async def aload(self, key: str) -> str | None:
        return self.load(key)

    async def aswap(self, key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
        return self.swap(key, old, new, expires_at_ms)

    def store(self, kind: str = "sync", **options: Any) -> SwapStore:
        functions = (self.aload, self.aswap) if kind == "async" else (self.load, self.swap)
        return swap_store(*functions, **options)

    def observer(self, limiter: SharedLimiter) -> SharedLimiter:
        """Returns the same limit as another process has it, without the hook."""
        other = Table()
        other.values, other._lock = self.values, self._lock
        return limit_in(other.store(), limiter.policies, name=limiter.name)


def limit_in(store: SwapStore, policies: Any = "sliding 5/day", **options: Any) -> SharedLimiter:
    return shared(policies, store=store, **{"name": uuid4().hex, **options})
