"""Runs one application with a peer and with our package, and finds the first difference."""

import traceback
from collections.abc import Callable
from functools import partial
from itertools import islice
from types import ModuleType
from typing import NamedTuple

import accepted
from counters import counters
from description import Application, Request, show, simplifications
from ratelimit.testing import clear_limits
from traffic import Message, message_of, trace


class Outcome(NamedTuple):
    status: int
    steps: list[str]


class Difference(NamedTuple):
    kind: str
    details: str


def outcome_of(send: Callable[[Message], int], app: Application, client: int, request: Request) -> Outcome:
    trace.begin(request)
    status = send(message_of(app, client, request))
    if status == 500 and not (request.ending == "raise" and "view" in trace.steps):
        # Two broken applications would agree.
        raise AssertionError(f"{show(request)} has failed with status 500")
    return Outcome(status, trace.steps)


def first_difference(sites: ModuleType, app: Application) -> Difference | None:
    requests = [(client, each) for client, visit in enumerate(app.visits) for each in visit.requests * visit.rounds]
    counters.clear()
    send_old = partial(accepted.send_with_free_denial, sites.Old(app))
    expected = [outcome_of(send_old, app, client, request) for client, request in requests]
    clear_limits(everything=True)
    site = sites.New(app)
    for index, (client, request) in enumerate(requests):
        old, new = expected[index], outcome_of(site.send, app, client, request)
        if old != new:
            kind = "the responses differ"
            if old.status != new.status and 429 in (old.status, new.status):
                kind = "ours is looser" if old.status == 429 else "ours is stricter"
            return Difference(kind, f"request {index + 1}, {show(request)}\n  peer: {old}\n  ours: {new}")
    return compare_listing(site, app)


def compare_listing(site, app: Application) -> Difference | None:
    """Compares `route_limits` with the decisions that a new client's request has collected in each view."""
    # A limit that the translation copies for one view has a suffix.
    listed = {line: [limit.name.split("-")[0] for limit in limits] for line, limits in site.route_limits().items()}
    requests = {
        f"{method} {route.path(segment, site.parameter)}": Request(route.name, method, to_alias=segment != route.name)
        for route in app.routes
        for segment in route.segments
        for method in site.methods_of(route)
    }
    if listed.keys() != requests.keys():
        return Difference("route_limits has other routes", f"listed: {sorted(listed)}\n  declared: {sorted(requests)}")
    dry_runs = {limit.name for route in app.routes for limit in app.limits_of(route) if not limit.blocks}
    for line, request in requests.items():
        clear_limits(everything=True)
        outcome = outcome_of(site.send, app, 0, request)
        if outcome.status != 200:
            return Difference("a first request fails", f"{line}: {outcome}")
        charged = [name for name in trace.charged if name not in dry_runs]
        if charged != listed[line]:
            return Difference("route_limits is wrong", f"{line}\n  listed: {listed[line]}\n  charged: {charged}")
    return None


def compare(sites: ModuleType, app: Application) -> Difference | None:
    try:
        return first_difference(sites, app)
    except Exception as error:
        return Difference(type(error).__name__, traceback.format_exc(limit=-3))


def shrink(sites: ModuleType, app: Application, difference: Difference) -> tuple[Application, Difference]:
    """Simplifies an application for as long as it shows the same kind of difference."""
    previous = None
    while app != previous:
        previous, index = app, 0
        while simpler := next(islice(simplifications(app), index, None), None):
            found = compare(sites, simpler)
            if found and found.kind == difference.kind:
                app, difference = simpler, found
            else:
                index += 1
    return app, difference
