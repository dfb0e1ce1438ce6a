"""Warns of a limit that counts in each process, although the service seems to have several."""

from typing import TYPE_CHECKING

from ..._concurrency import Concurrency
from .._report import report_once

if TYPE_CHECKING:
    from . import AnyLimit, Rule


def is_zero(limiter: "AnyLimit") -> bool:
    """Returns whether a limit denies everything, which needs no shared counter."""
    if isinstance(limiter, Concurrency):
        return limiter.limit == 0
    return any(policy.limit == 0 for policy in limiter.policies)


def warn_of_missing_store(rule: "Rule", outer: "Rule") -> None:
    """Warns of an in-process limit inside a distributed one.

    A limiter object and `memory://` are deliberate. `store=None` is not: it may come from an unset variable.
    """
    lacks_store = rule.limiters.policy_string is not None and rule.options.get("store") is None
    if lacks_store and not rule.dry_run:
        report_once(
            f'not_inherited: the limit "{rule.title}" has no store, so each process has its own counters, although the '
            f'outer limit "{outer.title}" shares its store between processes. Give it that store and a name. To count '
            'in each process, write store="memory://", name="..."'
        )
