"""The options of a limit, and what is wrong with them."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any, Literal, TypeAlias, TypedDict

from .._cluster import Cluster
from .._ratelimit import Decision, ManualClock, _Statuses
from .._through import RedisThrough
from ._report import report_once
from .keys import AnyKey

Fields: TypeAlias = Literal["standard", "legacy", "off"]
RefundIf: TypeAlias = Callable[[int], Any] | range | Sequence[int | tuple[int, int]]
"""Statuses: a function, or a list of statuses and pairs of the first and the last one."""


class Options(TypedDict, total=False):
    """The options of RateLimit, which the middleware take too."""

    key: AnyKey
    cost: int | Callable[[Any], int | Awaitable[int]]
    name: str | None
    names: Sequence[str]
    refund_if: RefundIf | None
    skip: Callable[[Any], bool | Awaitable[bool]] | None
    on_denied: Callable[[Any, Decision], Any] | None
    on_missing_key: Literal["allow", "deny"]
    count_preflight: bool
    dry_run: bool
    fields: Fields
    saturated_status: Literal[429, 503]
    max_identities: int
    clock: ManualClock | None
    enabled: bool
    per_route: bool
    override_defaults: bool
    store: str | Cluster | RedisThrough | Callable[[str, int, int], Any] | None
    on_store_error: Literal["allow", "deny", "local"]
    deadline_ms: int
    lockout_ms: int | None


def check_options(options: Mapping[str, Any]) -> None:
    """Raises a TypeError for an unknown option or one of the wrong type, and reports those that may be a mistake."""
    for name in options:
        if name not in Options.__annotations__:
            raise TypeError(f"unknown option {name}; expected one of {', '.join(Options.__annotations__)}")
    check_types(options)
    for name in ("dry_run", "count_preflight"):
        if options.get(name) and options[name] != 1:
            report_once(f"wrong_option: {name} is {options[name]!r}, which counts as True. Write True or False")
    if options.get("name") and options.get("names") and options.get("store") is None:
        report_once(f"ignored_option: name is {options['name']!r}, but clients see names. Give only one of the two")


def check_types(options: Mapping[str, Any]) -> None:
    switch = (lambda given: isinstance(given, bool), "True or False")
    function = "a function of the request"
    rules: dict[str, tuple[Callable[[Any], bool], str]] = {
        "cost": (lambda cost: isinstance(cost, int) or callable(cost), f"an integer or {function}"),
        "name": (lambda name: name is None or isinstance(name, str), "str"),
        "names": (lambda names: not isinstance(names, str) and is_list_of(str, names), "a list of str"),
        "skip": (is_function, function),
        "on_denied": (is_function, "a function of the request and the decision"),
        "on_missing_key": (lambda word: isinstance(word, str), "'allow' or 'deny'"),
        "fields": (lambda word: isinstance(word, str), "'standard', 'legacy' or 'off'"),
        "enabled": switch,
        "per_route": switch,
        "override_defaults": switch,
    }
    for name, (is_right, rule) in rules.items():
        if name in options and not is_right(options[name]):
            raise TypeError(f"{name} is {options[name]!r}, must be {rule}")


def is_function(given: object) -> bool:
    return given is None or callable(given)


def is_list_of(kind: type, given: object) -> bool:
    return isinstance(given, Iterable) and all(isinstance(item, kind) for item in given)


def refunds_of(given: RefundIf | None) -> Callable[[int], Any] | None:
    """Reads `refund_if`."""
    if given is None or callable(given):
        return given
    if isinstance(given, range) and given.step == 1 and given:
        return _Statuses([(given.start, given.stop - 1)])
    pairs = [(item, item) if isinstance(item, int) else item for item in given] if isinstance(given, Iterable) else None
    if pairs is None or not all(isinstance(pair, (tuple, list)) and len(pair) == 2 for pair in pairs):
        rule = "a function of the status, or statuses such as range(200, 400) or [(200, 399)]"
        raise TypeError(f"refund_if is {given!r}, must be {rule}")
    return _Statuses([(first, last) for first, last in pairs])
