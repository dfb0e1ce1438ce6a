"""Differences that several peers have. Each names its row of differences.md in brackets."""

from description import Application, Limit
from traffic import Outcome, trace


def is_lockout(app: Application, old: Outcome, new: Outcome, rejections: int) -> bool:
    """[wrong credentials] Whether a replaced limit denies a client whose credentials were rejected often enough.

    This permits a denial and never expects one. It knows nothing of the statuses that we count, or of our counters.
    """
    for limit in (app.default, app.parent.limit, app.child.limit):
        if limit and limit.name == new.denied_by and limit.name not in old.selected:
            return any((rejections + 1) * limit.cost > permits for permits, _ in limit.policies())
    return False


def methods_of(limit: Limit) -> list[str] | None:
    """[HEAD]"""
    if "GET" in limit.methods:
        return [*limit.methods, "HEAD"]
    return list(limit.methods) or None


class Overrides:
    """[other methods] A value for the peer's `override_defaults` that is false outside the limit's methods."""

    def __init__(self, limit: Limit) -> None:
        self.limit = limit

    def __bool__(self) -> bool:
        if self.limit.keeps_defaults:
            return False
        return not self.limit.methods or trace.request.method in methods_of(self.limit)
