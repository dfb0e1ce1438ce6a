"""Describes an application and its traffic in the old libraries' terms. A field's default is its simplest value."""

from collections.abc import Iterator
from dataclasses import dataclass, fields, is_dataclass, replace
from typing import Any

NAMES = ("application", "default", "parent", "child", "common", "a1", "a2", "b1", "b2", "c1", "c2")
"""[equal rates] Each limit has a window of its own, by which it is recognized in a decision or inside the peer."""
BAD_CREDENTIALS = ("wrong-password", "forbidden")


def name_of_window(hours: int) -> str:
    return NAMES[(hours - 1) % len(NAMES)]


@dataclass(frozen=True)
class Limit:
    name: str
    permits: int = 1
    long_permits: int = 0
    """The permits of a second policy with a longer window."""
    function: str = ""
    """The rate is a function. Paying clients get the "same" rate, "more" or "nothing"."""
    key: str = ""
    async_key: bool = False
    """No peer awaits a key, so only the translation's is async."""
    methods: tuple[str, ...] = ()
    per_method: bool = False
    skips_staff: bool = False
    cost: int = 1
    only_failures: bool = False
    keeps_defaults: bool = False
    own_response: bool = False
    shared: bool = False
    """Whether the routes with this limit share a counter."""
    blocks: bool = True

    def policies(self, is_paying: bool = False) -> list[tuple[int, int]]:
        """Returns the permits and the hours of each policy."""
        if is_paying and self.function == "nothing":
            return []
        extra = 1 if is_paying and self.function == "more" else 0
        hours = NAMES.index(self.name) + 1
        policies = [(self.permits + extra, hours)]
        if self.long_permits:
            policies.append((self.long_permits + extra, hours + len(NAMES)))
        return policies

    def old_rate(self, is_paying: bool = False) -> str:
        return "; ".join(f"{permits} per {hours} hours" for permits, hours in self.policies(is_paying))

    def new_rate(self, is_paying: bool = False) -> str:
        return "; ".join(f"sliding {permits} per {hours} hours" for permits, hours in self.policies(is_paying))


@dataclass(frozen=True)
class Group:
    """A blueprint, a router or an included URLconf."""

    limit: Limit | None = None
    authenticates: bool = False
    exempt: str = ""
    """It is exempt "alone", or with its "descendants"."""
    limited_in_factory: bool = False


@dataclass(frozen=True)
class Route:
    name: str
    depth: int = 0
    """0 is in the application, 1 in the group `parent`, and 2 in `child` inside that."""
    limits: tuple[Limit, ...] = ()
    has_common: bool = False
    exempt: bool = False
    login: str = ""
    """The route authenticates "before" or "after" its limits."""
    has_cache: bool = False
    """A cache comes before its limits."""
    style: str = "function"
    has_alias: bool = False
    inside: str = ""
    """The view checks a limit itself, by a "call" or through a decorated "helper"."""

    @property
    def groups(self) -> tuple[str, ...]:
        return ("parent", "child")[: self.depth]

    @property
    def segments(self) -> list[str]:
        return [self.name, f"{self.name}-alias"] if self.has_alias else [self.name]

    def path(self, segment: str, item: str) -> str:
        return "/" + "/".join([*self.groups, segment, item])


@dataclass(frozen=True)
class Request:
    route: str
    method: str = "GET"
    to_alias: bool = False
    item: str = "1"
    cors: str = ""
    """An OPTIONS request has CORS headers, and is a real "preflight" or has a "body", "cookie" or "authorization"."""
    other_user: bool = False
    other_address: bool = False
    flags: tuple[str, ...] = ()
    """Headers that the application looks for."""
    ending: str = "200"
    """The view's status, or "raise"."""
    cached: int = 0
    """The status with which a cache responds, if the request meets one."""
    outage: str = ""
    """The user database is down, so authentication ends with "503" or "raise"."""

    @property
    def is_valid(self) -> bool:
        return not any(flag in BAD_CREDENTIALS for flag in self.flags)


@dataclass(frozen=True)
class Visit:
    """A new client sends the same requests several times."""

    requests: tuple[Request, ...] = ()
    rounds: int = 1
    outage: str = ""
    outage_rounds: int = 1
    """The outage ends after these rounds."""

    def traffic(self) -> Iterator[Request]:
        for index in range(self.rounds):
            for request in self.requests:
                yield replace(request, outage=self.outage) if index < self.outage_rounds else request


@dataclass(frozen=True)
class Application:
    default: Limit | None = None
    overall: Limit | None = None
    """One counter for all routes."""
    common: Limit | None = None
    """One decorator for all routes with `has_common`."""
    key: str = ""
    proxy: str = ""
    authenticates: str = ""
    """The whole application authenticates "before" or "after" the limiter."""
    rejects_with: int | None = 401
    """None if authentication is optional: a client with a wrong credential goes on as a guest."""
    has_cache: bool = False
    """A cache for all routes comes after the limiter."""
    error_handler: str = ""
    skips_internal: bool = False
    has_middleware: bool = True
    enabled: bool = True
    parent: Group = Group()
    child: Group = Group()
    routes: tuple[Route, ...] = ()
    visits: tuple[Visit, ...] = ()

    @property
    def groups(self) -> dict[str, Group]:
        return {"parent": self.parent, "child": self.child}

    def limits_of(self, route: Route) -> list[Limit]:
        """Returns a route's own limits, outermost first."""
        return [self.common, *route.limits] if self.common and route.has_common else list(route.limits)


def simplifications(value: Any) -> Iterator[Any]:
    """Yields copies of a description, each with one part removed or simplified."""
    if is_dataclass(value):
        for field in reversed(fields(value)):  # Without its visits, an application runs much faster.
            part = getattr(value, field.name)
            if field.name in ("name", "route") or part == field.default:
                continue
            for simpler in (field.default, *simplifications(part)):
                yield replace(value, **{field.name: simpler})
    elif isinstance(value, tuple):
        for index in range(len(value)):
            yield value[:index] + value[index + 1 :]
        for index, part in enumerate(value):
            for simpler in simplifications(part):
                yield (*value[:index], simpler, *value[index + 1 :])


def show(value: Any) -> str:
    """Like `repr`, but without the fields that have their default."""
    if is_dataclass(value):
        names = [field.name for field in fields(value) if getattr(value, field.name) != field.default]
        arguments = ", ".join(f"{name}={show(getattr(value, name))}" for name in names)
        return f"{type(value).__name__}({arguments})"
    if isinstance(value, tuple):
        return f"({', '.join(map(show, value))},)"
    return repr(value)
