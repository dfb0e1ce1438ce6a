"""Sends the requests of the table's rows, and compares the responses."""

import http.client
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from row import Burst, Row, Step
from server import Server
from table import ROWS

WARNING = re.compile(rf"\b({'|'.join({code for row in ROWS for code in row.warnings or ()})}): ")
REST_OF_HOUR = re.compile(r"\b(3[45]\d\d|3600)\b")


def compare(what: str, got: object, expected: object) -> Iterator[str]:
    if expected is not None and got != expected:
        yield f"{what}: {got!r}, expected {expected!r}"


def run_step(server: Server, row: Row, step: Step, traits: Sequence[str]) -> Iterator[str]:
    response = server.send(f"/{row.name}", step.lines, step.method)
    body = response.body
    status = next((step.but[trait] for trait in traits if trait in step.but), step.status)
    yield from compare("status", response.status, status)
    if "writes_refusals" in traits and (step.content_type or '"violated-policies"' in (step.body or "")):
        start = '{"detail":'
        step, body = replace(step, body=step.body and start, content_type="application/json"), body[: len(start)]
    yield from compare("body", REST_OF_HOUR.sub("#", body), step.body)
    # Tomcat writes the type without its space.
    yield from compare("content type", re.sub("; ?", "; ", response.content_type).lower(), step.content_type)
    yield from compare("cache control", response.cache_control, step.cache_control)
    if step.fields is not None:
        fields = [
            (name, value if name == "ratelimit-policy" else REST_OF_HOUR.sub("#", value))
            for name, value in response.limit_headers
        ]
        yield from compare("fields", fields, sorted(step.fields.items()))


def run_burst(server: Server, row: Row, burst: Burst) -> Iterator[str]:
    with ThreadPoolExecutor(4) as pool:
        statuses = Counter(pool.map(lambda _: server.send(f"/{row.name}").status, range(burst.sent)))
    yield from compare("statuses", dict(statuses), {200: burst.passed, 429: burst.sent - burst.passed})


def run_row(server: Server, row: Row, traits: Sequence[str]) -> Iterator[str]:
    """Yields what is wrong."""
    server.new_output()
    for number, step in enumerate(row.steps, 1):
        faults = run_step(server, row, step, traits) if isinstance(step, Step) else run_burst(server, row, step)
        try:
            yield from (f"step {number}: {fault}" for fault in faults)
        except (OSError, http.client.HTTPException) as error:
            yield f"step {number}: no answer: {error!r}"
    codes = [found[1] for line in server.new_output().splitlines() if (found := WARNING.search(line))]
    if row.warnings is not None:
        yield from compare("warnings", codes, list(row.warnings))
