"""What a generated application is made of, and how a server is told about it."""

from dataclasses import dataclass, field
from typing import Literal

from server import BROKEN_STORE, Route

KEYS = ("ada", "bob")
LOCKOUT_MS = 1_800_000
CACHEABLE = "public, max-age=60"
"""The `Cache-Control` that code outside the limits sets."""
OWN_CACHE_CONTROL = "max-age=5"
"""The one that a denial's function sets."""
INNER_POLICY = "sliding 1/hour"
"""The limit of the function that a handler can call."""


@dataclass(frozen=True)
class Counters:
    """A limiter. Its window slides and its bucket is slow, so that no permit returns by itself during a test."""

    permits: int
    is_bucket: bool = False
    store: Literal["", "memory", "allow", "deny", "local"] = ""
    """No store, `memory://`, or a failed store with this `on_store_error`."""
    locks_out: bool = False

    def policy(self, view_permits: int | None = None) -> str:
        """Returns the policy string of the limiter, or of a view. A view's bucket refills three times as fast."""
        permits, per_hour = (self.permits, 1) if view_permits is None else (view_permits, 3)
        return f"bucket {permits} + {per_hour}/hour" if self.is_bucket else f"sliding {permits}/hour"

    @property
    def has_failed(self) -> bool:
        return self.store not in ("", "memory")

    @property
    def refills_in_real_time(self) -> bool:
        return self.is_bucket and self.store in ("memory", "local")


@dataclass(frozen=True)
class Limit:
    """A middleware, or a limit that is attached to the route."""

    counters: int
    """An index into the application's limiters. Several limits can have the same one."""
    view: int | None = None
    """The permits of the view that a plan function returns."""
    is_named: bool = True
    dry_run: bool = False
    cost: int | None = 1
    """None: a function that returns the request's cost."""
    can_skip: bool = False
    refund_if: Literal["", "success", "failure", "always"] = ""
    by_user: bool = False
    """Whether the key is the request's user, and a request without one is denied. Otherwise it is always `ada`."""
    methods: tuple[str, ...] = ()
    is_soft: bool = False
    """Whether its denial handler lets the request through."""
    count_preflight: bool = False
    roll_back: bool = True
    on_denied: Literal["", "body", "cacheable"] = ""


@dataclass(frozen=True)
class Request:
    """A request, and what the handler does with it. README.md lists the calls."""

    method: str = "GET"
    user: str | None = KEYS[0]
    cost: int = 1
    is_skipped: bool = False
    calls: tuple[str, ...] = ()
    end: Literal["respond", "throw", "stream", "timeout", "cancel", "disconnect", "abort", "cors"] = "respond"
    status: int = 200
    later_calls: tuple[str, ...] = ()
    """The calls during a stream, or after a timeout, a cancellation or a disconnect."""
    other_lines: tuple[str, ...] = ()
    """Header lines that the handler ignores."""
    is_cacheable: bool = False
    """Whether code outside the limits lets caches store the route's responses."""

    def lines(self) -> list[str]:
        headers = {
            "x-key": KEYS[0],
            "x-user": self.user,
            "x-cost": str(self.cost),
            "x-skip": "1" if self.is_skipped else None,
            "x-calls": ", ".join(self.calls),
            "x-end": self.end,
            "x-status": str(self.status),
            "x-later-calls": ", ".join(self.later_calls),
            "x-outer": f"cache-control: {CACHEABLE}" if self.is_cacheable else None,
        }
        return [f"{name}: {value}" for name, value in headers.items() if value] + list(self.other_lines)


@dataclass(frozen=True)
class Application:
    """One route with its limits, outermost first, and the requests that it gets."""

    counters: tuple[Counters, ...]
    limits: tuple[Limit, ...]
    requests: tuple[Request, ...]
    name: str = field(default="app", repr=False)
    """Tells the applications of one server apart."""

    def name_of(self, index: int) -> str | None:
        """Returns the name of a limit."""
        return f"{self.name}-{'abc'[index]}" if self.limits[index].is_named else None

    def readable_limiters(self) -> dict[int, str]:
        """Returns the names of the limiters whose usage can be read, by their index."""
        used = sorted({limit.counters for limit in self.limits})
        return {index: f"{self.name}-{index}" for index in used if not self.counters[index].has_failed}

    def route(self) -> Route:
        limits = [self._options(index) for index in range(len(self.limits))]
        return {"path": f"/{self.name}", "limits": limits, "inner": INNER_POLICY}

    def _options(self, index: int) -> dict[str, object]:
        limit = self.limits[index]
        counters = self.counters[limit.counters]
        options = {
            "limit": counters.policy(),
            "limiter": f"{self.name}-{limit.counters}",
            "store": BROKEN_STORE if counters.has_failed else counters.store and "memory://",
            "on_store_error": counters.has_failed and counters.store,
            "lockout_ms": counters.locks_out and LOCKOUT_MS,
            "view": limit.view is not None and counters.policy(limit.view),
            "name": self.name_of(index),
            "dry_run": limit.dry_run,
            "cost": limit.cost or "function",
            "skip": limit.can_skip and "function",
            "refund_if": limit.refund_if,
            "key": "function" if limit.by_user else "header",
            "methods": limit.methods,
            "count_preflight": limit.count_preflight,
            "on_denied": "next" if limit.is_soft else limit.on_denied,
            "on_missing_key": "deny",
        }
        given: dict[str, object] = {name: value for name, value in options.items() if value}
        if not limit.roll_back:
            given["roll_back"] = False
        return given
