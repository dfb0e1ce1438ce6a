"""What a row of the table is made of."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

Limit = dict[str, str | int | bool]


@dataclass(frozen=True)
class Step:
    """A request and its answer. In fields and bodies `#` stands for the seconds that are left of an hour."""

    status: int
    lines: Sequence[str] = ()
    """The request's header lines."""
    method: str = "GET"
    fields: Mapping[str, str] | None = None
    """All fields that the response has because of limits. None: they are not compared."""
    body: str | None = None
    content_type: str | None = None
    cache_control: str | None = None
    """An empty string stands for no header."""
    but: Mapping[str, int] = field(default_factory=dict)
    """Another status, for frameworks with a trait."""


@dataclass(frozen=True)
class Burst:
    """Requests on several connections at once, and how many of them pass."""

    sent: int
    passed: int


@dataclass(frozen=True)
class Row:
    """A route with its limits, outermost first, and what happens there, in order."""

    name: str
    limits: Sequence[Limit]
    steps: Sequence[Step | Burst]
    warnings: Sequence[str] | None = ()
    """The codes of all warnings that the steps cause. None: they are not compared."""
