"""Warns of options that have no effect on what a plan function has returned. `outer` is the rule with the function."""

from typing import TYPE_CHECKING

from ..._concurrency import Concurrency
from .._function import Callback
from .._report import report_once

if TYPE_CHECKING:
    from . import AnyLimit, Rule


def check_chosen(outer: "Rule", chosen: "Rule") -> None:
    for name, default in (("count_preflight", False), ("override_defaults", False), ("overridable", True)):
        if bool(chosen.options.get(name, default)) != default == bool(outer.options.get(name, default)):
            report_once(
                f"ignored_option: {name} has no effect on a limit that {outer.limit} returns. Give it to the "
                "RateLimit that has the function"
            )
    if "store" not in chosen.limiters.options:
        check_store_of(outer, chosen.limit)
    limit = chosen.limit
    check_lockout(outer, chosen.options.get("lockout_ms") if isinstance(limit, Callback) else limit._lockout_ms)
    if not isinstance(limit, Callback):
        check_failures_of(outer, limit)


def check_lockout(outer: "Rule", of_chosen: int | None) -> None:
    if "lockout_ms" in outer.limiters.options and of_chosen is None:
        report_once(
            f"ignored_option: lockout_ms applies only to policy strings, but {outer.limit} returned a limit without a "
            "lockout. Give lockout_ms to that limit or its limiter"
        )


def check_failures_of(outer: "Rule", chosen: "AnyLimit") -> None:
    wanted = outer.limiters.options.get("on_store_error")
    if chosen._on_store_error == "allow" and wanted in ("local", "deny"):
        effect = "fails open"
    elif chosen._on_store_error == "local" and wanted == "deny":
        effect = "uses the local fallback"
    else:
        return
    report_once(
        f"ignored_option: on_store_error applies only to policy strings, but {outer.limit} returned a limit that "
        f"{effect} while its store is down. Give on_store_error to that limit, or to shared(...)"
    )


def check_store_of(outer: "Rule", chosen: "AnyLimit | Callback") -> None:
    if isinstance(chosen, Concurrency) and chosen._has_store:
        return
    if "store" in outer.limiters.options and (isinstance(chosen, Callback) or not chosen._is_shared):
        report_once(
            f"ignored_option: store applies only to policy strings, but {outer.limit} returned a limit that counts in "
            "this process. Give the store to that limit too, or return a policy string"
        )
