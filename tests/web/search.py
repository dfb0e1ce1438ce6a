"""Compares a server with the model, and reduces an application that differs to the smallest one."""

import re
import time
from collections.abc import Iterator, Sequence
from dataclasses import MISSING, fields, replace
from typing import Any, NamedTuple

from accounting import Model, Outcome
from application import Application
from frameworks import Command
from generator import smaller
from server import Server, serve

PER_SERVER = 250
"""Some frameworks search their routes one by one."""
WARNING = re.compile(r"\b(shared_counters|refund_failed|duplicate_policy_name|ignored_option): ")
DRY_RUN = re.compile(r'\bdry_run: .*"(.*)".* (?:GET|HEAD|POST|OPTIONS) /?(\S+)')
EVERY_PATH = ("*", "{*path}")
"""Nest's servers have one route with such a pattern."""
WAIT = re.compile(r"(?<=;[wt]=)\d+|^\d+$")
PERMIT_DUE = re.compile(r";a=(\d+);w=1;r=\1;t=1\b")
"""A check reads the coarse clock, so just after a rollback it can show a bucket's last permit as due in a moment."""


class Difference(NamedTuple):
    request: int
    part: str
    got: object
    expected: object


def rounded(value: str) -> str:
    """Rounds each wait in a header to 10 minutes, because real time passes. A wait of 1 s is that of a failed store."""
    value = PERMIT_DUE.sub(lambda item: f";a={int(item[1]) + 1};w=3600;r={int(item[1]) + 1};t=3600", value)
    return WAIT.sub(lambda wait: wait[0] if wait[0] == "1" else str(round(int(wait[0]) / 600) * 600), value)


def compare(server: Server, application: Application, traits: Sequence[str]) -> Difference | None:
    """Sends an application its requests, until one has another outcome than in the model."""
    model, started_s = Model(application, traits), time.monotonic()
    logged: list[str] = []
    server.new_output()
    for number, request in enumerate(application.requests):
        send = server.send_and_leave if request.end in ("disconnect", "abort") else server.send
        response = send(f"/{application.name}", request.lines(), request.method)
        usage = server.send("/usage", [f"x-limiters: {' '.join(application.readable_limiters().values())}"]).body
        written = server.new_output()
        logged += [
            name for name, route in DRY_RUN.findall(written) if route.rstrip(";") in (application.name, *EVERY_PATH)
        ]
        headers = {name: rounded(value) for name, value in response.limit_headers}
        expected = model.serve(request)
        cache_control = None if expected.cache_control is None else response.cache_control
        got = Outcome(response.status, headers, cache_control, usage)
        got.warnings, got.dry_runs = sorted(WARNING.findall(written)), set(logged)
        for part in fields(Outcome):
            if getattr(got, part.name) != getattr(expected, part.name):
                return Difference(number, part.name, getattr(got, part.name), getattr(expected, part.name))
        if len(headers) < len(response.limit_headers):
            return Difference(number, "headers", response.limit_headers, "each only once")
        most = sum(limit.dry_run for limit in application.limits) * (1 + int(time.monotonic() - started_s))
        if len(logged) > most:
            return Difference(number, "lines of dry runs", len(logged), f"at most {most}")
    return None


def compare_all(
    command: Command, applications: Sequence[Application], traits: Sequence[str]
) -> Iterator[Difference | None]:
    for first in range(0, len(applications), PER_SERVER):
        named = [replace(each, name=f"app{index}") for index, each in enumerate(applications[first:][:PER_SERVER])]
        with serve(command, [each.route() for each in named]) as server:
            yield from [compare(server, each, traits) for each in named]


def reduce(command: Command, application: Application, found: Difference, traits: Sequence[str]) -> str:
    """Returns a report on the smallest application that still differs in the same part of an outcome."""
    while True:
        candidates = list(smaller(replace(application, requests=application.requests[: found.request + 1])))
        results = zip(candidates, compare_all(command, candidates, traits), strict=True)
        failing = [(each, its) for each, its in results if its and its.part == found.part]
        if not failing:
            break
        application, found = min(failing, key=lambda pair: len(describe(*pair)))
    return describe(application, found)


def describe(application: Application, found: Difference) -> str:
    used = sorted({limit.counters for limit in application.limits})
    lines = [f"counters {index}: {without_defaults(application.counters[index])}" for index in used]
    lines += [f"limit {index}: {without_defaults(limit)}" for index, limit in enumerate(application.limits)]
    lines += [f"request: {without_defaults(request)}" for request in application.requests[: found.request + 1]]
    return "\n    ".join([f"{found.part}: {found.got!r}, expected {found.expected!r}", *lines])


def without_defaults(item: Any) -> str:
    given = [(field.name, getattr(item, field.name), field.default) for field in fields(item)]
    return ", ".join(f"{name}={value!r}" for name, value, default in given if default is MISSING or value != default)
