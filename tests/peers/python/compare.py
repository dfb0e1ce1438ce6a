"""Runs one application with a peer and with our package, and finds the first difference."""

import re
import traceback
from collections import Counter
from collections.abc import Callable
from itertools import islice
from types import ModuleType
from typing import NamedTuple

import accepted
from counters import counters
from description import Application, Request, show, simplifications
from ratelimit.testing import clear_limits
from traffic import Message, Outcome, Reply, message_of, trace

Traffic = dict[int, list[Request]]
"""The requests of each client."""


class Difference(NamedTuple):
    kind: str
    details: str


def outcome_of(send: Callable[[Message], Reply], app: Application, client: int, request: Request) -> Outcome:
    trace.begin(app, request)
    status, header = send(message_of(app, client, request))
    if status == 500 and "error" not in trace.steps:
        # Two broken applications would agree.
        raise AssertionError(f"{show(request)} has failed with status 500")
    names = re.findall(r'"(\w+)[^"]*";', header)
    return Outcome(status, trace.steps, trace.selected, names[-1] if status == 429 and names else None)


def outcomes_of(site, traffic: Traffic) -> dict[int, list[Outcome]]:
    counters.clear()
    clear_limits(everything=True)
    return {client: [outcome_of(site.send, site.app, client, each) for each in traffic[client]] for client in traffic}


def first_difference(sites: ModuleType, app: Application) -> Difference | None:
    traffic = {client: list(visit.traffic()) for client, visit in enumerate(app.visits)}
    peer = sites.Old(app)
    expected = outcomes_of(peer, traffic)
    site = sites.New(app)
    while traffic:
        found = outcomes_of(site, traffic)
        repeated = {}
        for client, requests in traffic.items():
            lockouts = find_lockouts(app, requests, expected[client], found[client])
            for index in range(min(lockouts, default=len(requests))):
                old, new = expected[client][index], found[client][index]
                if old != new:
                    details = f"visit {client + 1}, request {index + 1}, {show(requests[index])}"
                    return Difference(kind_of(requests, old, new), f"{details}\n  peer: {old}\n  ours: {new}")
            if lockouts:
                # The peer has counted those requests, so the others are comparable only in a run without them.
                repeated[client] = [each for index, each in enumerate(requests) if index not in lockouts]
        traffic = repeated
        expected = outcomes_of(peer, traffic)
    return compare_listing(site, app)


def find_lockouts(app: Application, requests: list[Request], old: list[Outcome], new: list[Outcome]) -> list[int]:
    """Returns the positions of a client's accepted denials. A valid client is never rejected, so it has none."""
    rejections: Counter[str] = Counter()
    lockouts = []
    for index, request in enumerate(requests):
        if accepted.is_lockout(app, old[index], new[index], rejections[request.route]):
            lockouts.append(index)
        elif "rejection" in old[index].steps:
            rejections[request.route] += 1
    return lockouts


def kind_of(requests: list[Request], old: Outcome, new: Outcome) -> str:
    if new.status == 429 and old.status < 400 and all(request.is_valid for request in requests):
        return "we deny a valid client that the peer serves"
    if old.status != new.status and 429 in (old.status, new.status):
        return "ours is looser" if old.status == 429 else "ours is stricter"
    return "the responses differ"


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
