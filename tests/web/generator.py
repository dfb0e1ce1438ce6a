"""Builds an application with its requests from a seed, and the smaller ones that a failure is reduced to."""

from collections.abc import Iterator, Sequence
from dataclasses import MISSING, fields, replace
from random import Random
from typing import Any

from application import KEYS, Application, Counters, Limit, Request
from preflight_rows import NOT_IN_PREFLIGHTS, PREFLIGHT, TOLERATED_IN_PREFLIGHTS

REQUESTS = 8
"""Per application."""
METHODS = [("get",), ("POST",), ("GET", "Post"), ("HEAD", "PUT"), ("POST", "options")]


def generate(seed: int, traits: Sequence[str]) -> Application:
    """Returns an application that a framework with these traits can express."""
    dice = Random(seed)
    counters: list[Counters] = []
    limits: list[Limit] = []
    for _ in range(dice.randint(1, 3)):
        if counters and dice.random() < 0.4:
            limits.append(limit_on(dice, counters, dice.randrange(len(counters)), traits))
            continue
        store: Any = dice.choice(["", "", "", "", "memory", "memory", "allow", "deny", "local", "local"])
        counters.append(Counters(dice.choice([2, 5, 9, 20]), dice.random() < 0.4, store, dice.random() < 0.2))
        if store or dice.random() < 0.7:
            limits.append(limit_on(dice, counters, len(counters) - 1, traits))
        else:
            limits.append(Limit(len(counters) - 1, is_named=False, dry_run=dice.random() < 0.3))
    # Fastify finds an outer limit by its name.
    targets = [index for index, limit in enumerate(limits) if limit.is_named or index == len(limits) - 1]
    calls = [f"settle {index} {cost}" for index in targets for cost in (0, 0, 1, 3, 7)]
    calls += [f"refund {index}" for index in targets]
    calls += [f"reset {index}" for index in targets if resets_exactly(limits[index], limits, counters)]
    calls += ["wait 1800000"] * 2 * len(targets)
    requests = [request_to(dice, calls, traits) for _ in range(REQUESTS)]
    # It takes several preflights to use up their key.
    share = dice.choice([0.1, 0.1, 0.1, 0.9])
    requests = [like_a_preflight(dice, each) if dice.random() < share else each for each in requests]
    functions: Any = ["", "", "body", "cacheable"]
    limits = [each if each.is_soft else replace(each, on_denied=dice.choice(functions)) for each in limits]
    requests = [replace(each, is_cacheable=dice.random() < 0.3) for each in requests]
    return Application(tuple(counters), tuple(limits), tuple(requests))


def limit_on(dice: Random, counters: Sequence[Counters], index: int, traits: Sequence[str]) -> Limit:
    refund_if: Any = dice.choice(["", "", "success", "failure", "always"])
    dry_run = dice.random() < 0.2
    return Limit(
        index,
        # What a faster view leaves in a bucket depends on milliseconds.
        view=dice.choice([1, 4, 12]) if not counters[index].refills_in_real_time and dice.random() < 0.3 else None,
        dry_run=dry_run,
        cost=dice.choice([1, 1, 2, None, None]),
        can_skip=dice.random() < 0.2,
        refund_if=refund_if,
        by_user=dice.random() < 0.2,
        methods=dice.choice(METHODS) if "no_methods" not in traits and dice.random() < 0.2 else (),
        is_soft="has_next" in traits and not dry_run and dice.random() < 0.4,
        count_preflight=dice.random() < 0.3,
        roll_back=dice.random() < 0.65,
    )


def resets_exactly(limit: Limit, limits: Sequence[Limit], counters: Sequence[Counters]) -> bool:
    """After a reset, another limit's refund finds permits only in its own millisecond. In a store, time is real."""
    is_shared = sum(each.counters == limit.counters for each in limits) > 1
    return not (is_shared and counters[limit.counters].store in ("memory", "local"))


def request_to(dice: Random, possible_calls: Sequence[str], traits: Sequence[str]) -> Request:
    def corrections() -> list[str]:
        return dice.choices(possible_calls, k=dice.choice([0, 0, 1, 2, 3]))

    calls = corrections()
    if dice.random() < 0.3:
        inner = dice.choice(["guard", "function", "view"] if "has_decorators" in traits else ["guard"])
        calls.insert(dice.randint(0, len(calls)), inner + dice.choice(["", " caught"]))
    can_leave = "misses_disconnects" not in traits
    ends = {
        "respond": 50,
        "throw": 10,
        "stream": 15,
        "timeout": 1 if "slow_timeouts" in traits else 10,
        "cancel": 20 * ("can_cancel" in traits),
        "disconnect": 8 * can_leave,
        "abort": 8 * can_leave,
    }
    end: Any = dice.choices(list(ends), list(ends.values()))[0]
    return Request(
        # Not every server runs the stream of a response to HEAD.
        method=dice.choice(["GET", "POST"] if end in ("stream", "abort") else ["GET", "POST", "HEAD"]),
        user=dice.choice([KEYS[0], KEYS[0], *KEYS, None]),
        cost=dice.choice([0, 1, 1, 2, 3]),
        is_skipped=dice.random() < 0.3,
        calls=tuple(calls),
        end=end,
        status=dice.choice([200, 200, 401, 429, 500]),
        later_calls=() if end in ("respond", "throw") else tuple(corrections()),
    )


def like_a_preflight(dice: Random, request: Request) -> Request:
    """Returns the request as a CORS preflight, or as a near miss."""
    # With an unread body, not every server notices a disconnect.
    if request.end in ("disconnect", "abort"):
        return request
    # The CORS answer is outside the limit of a view that the handler calls, but only Django's limits can see that.
    calls_view = any(call.startswith("view") for call in request.calls)
    if request.end == "respond" and dice.random() < 0.6 and not calls_view:
        request = replace(request, end="cors")
    lines = [line for line in PREFLIGHT if dice.random() < 0.9]
    lines += dice.choice(TOLERATED_IN_PREFLIGHTS if dice.random() < 0.75 else NOT_IN_PREFLIGHTS)
    return replace(request, method="OPTIONS" if dice.random() < 0.9 else request.method, other_lines=tuple(lines))


def smaller(application: Application) -> Iterator[Application]:
    """Yields the applications that have one request, limit, call or option less."""
    counters, limits, requests = application.counters, application.limits, application.requests
    for count in range(1, len(requests)):
        yield replace(application, requests=requests[:count])
    yield from (replace(application, requests=fewer) for fewer in without_one(requests) if fewer)
    for index in range(len(limits)) if len(limits) > 1 else ():
        yield without_limit(application, index)
    yield from (replace(application, counters=simpler) for simpler in with_one_default(counters))
    yield from (replace(application, limits=simpler) for simpler in with_one_default(limits))
    yield from (replace(application, requests=simpler) for simpler in with_one_default(requests))


def without_one(items: tuple[Any, ...]) -> Iterator[tuple[Any, ...]]:
    return (items[:index] + items[index + 1 :] for index in range(len(items)))


def with_one_default(items: tuple[Any, ...]) -> Iterator[tuple[Any, ...]]:
    """Yields the items with one field of one of them at its default, or with one call less."""
    for index, item in enumerate(items):
        for field in fields(item):
            value = getattr(item, field.name)
            if field.default not in (MISSING, value):
                for simpler in without_one(value) if isinstance(value, tuple) else [field.default]:
                    yield (*items[:index], replace(item, **{field.name: simpler}), *items[index + 1 :])


def without_limit(application: Application, index: int) -> Application:
    def renumbered(calls: tuple[str, ...]) -> Iterator[str]:
        for call in calls:
            method, *numbers = call.split()
            if method not in ("settle", "refund", "reset") or int(numbers[0]) < index:
                yield call
            elif int(numbers[0]) > index:
                yield " ".join([method, str(int(numbers[0]) - 1), *numbers[1:]])

    requests = tuple(
        replace(request, calls=tuple(renumbered(request.calls)), later_calls=tuple(renumbered(request.later_calls)))
        for request in application.requests
    )
    return replace(application, limits=application.limits[:index] + application.limits[index + 1 :], requests=requests)
