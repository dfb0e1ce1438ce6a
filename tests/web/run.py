"""Sends the requests of the table to a real server of each framework, and compares the answers."""

import argparse
import http.client
import json
import os
import re
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from frameworks import FRAMEWORKS, Framework
from row import Burst, Row, Step
from table import BROKEN_STORE, ROWS

PATIENCE_S = 120
FIELD = re.compile(r"(x-)?ratelimit|retry-after")
WARNING = re.compile(rf"\b({'|'.join({code for row in ROWS for code in row.warnings})}): ")
REST_OF_HOUR = re.compile(r"\b(3[45]\d\d|3600)\b")


class Server(NamedTuple):
    port: int
    output: Path
    traits: Sequence[str]


@contextmanager
def broken_store() -> Iterator[str]:
    """Gives the address of a store that hangs up at once."""
    with socketserver.TCPServer(("127.0.0.1", 0), socketserver.BaseRequestHandler) as store:
        threading.Thread(target=store.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield f"redis://127.0.0.1:{store.server_address[1]}"
        finally:
            store.shutdown()


@contextmanager
def serve(framework: Framework, rows: Sequence[Row]) -> Iterator[Server]:
    """Runs a server with a route for each row."""
    with tempfile.TemporaryDirectory(prefix="ratelimit-web-") as folder, broken_store() as store:
        routes, output = Path(folder, "routes.json"), Path(folder, "output")
        listed = json.dumps([{"path": f"/{row.name}", "limits": row.limits} for row in rows])
        routes.write_text(listed.replace(BROKEN_STORE, store))
        command, environment = framework.command(Path(folder)), os.environ | {"ROUTES": str(routes)}
        with output.open("ab") as file:
            process = subprocess.Popen(command, cwd=folder, env=environment, stdout=file, stderr=file)
        try:
            yield Server(port_of(process, output), output, framework.traits)
        finally:
            process.terminate()
            try:
                process.wait(PATIENCE_S)
            finally:
                process.kill()


def port_of(process: subprocess.Popen[bytes], output: Path) -> int:
    deadline = time.monotonic() + PATIENCE_S
    while not (found := re.search(r"listening on (\d+)\n", output.read_text("utf-8"))):
        if process.poll() is not None or time.monotonic() > deadline:
            raise ChildProcessError(f"the server did not start:\n{output.read_text('utf-8')}")
        time.sleep(0.02)
    return int(found[1])


def ask(server: Server, row: Row, step: Step) -> tuple[http.client.HTTPResponse, str]:
    lines = [line.split(":", 1) for line in step.lines]
    with closing(http.client.HTTPConnection("127.0.0.1", server.port, timeout=PATIENCE_S)) as connection:
        connection.putrequest(step.method, f"/{row.name}", skip_host=any(name == "host" for name, _ in lines))
        for name, value in lines:
            connection.putheader(name, value.removeprefix(" "))
        connection.endheaders()
        response = connection.getresponse()
        return response, response.read().decode()


def compare(what: str, got: object, expected: object) -> Iterator[str]:
    if expected is not None and got != expected:
        yield f"{what}: {got!r}, expected {expected!r}"


def run_step(server: Server, row: Row, step: Step) -> Iterator[str]:
    response, body = ask(server, row, step)
    status = next((step.but[trait] for trait in server.traits if trait in step.but), step.status)
    yield from compare("status", response.status, status)
    if "writes_refusals" in server.traits and (step.content_type or '"violated-policies"' in (step.body or "")):
        start = '{"detail":'
        step, body = replace(step, body=step.body and start, content_type="application/json"), body[: len(start)]
    yield from compare("body", REST_OF_HOUR.sub("#", body), step.body)
    # Tomcat writes the type without its space.
    content_type = re.sub("; ?", "; ", response.getheader("content-type", "")).lower()
    yield from compare("content type", content_type, step.content_type)
    if step.fields is not None:
        lines = [(name.lower(), value) for name, value in response.getheaders() if FIELD.match(name.lower())]
        fields = [
            (name, value if name == "ratelimit-policy" else REST_OF_HOUR.sub("#", value)) for name, value in lines
        ]
        yield from compare("fields", sorted(fields), sorted(step.fields.items()))


def run_burst(server: Server, row: Row, burst: Burst) -> Iterator[str]:
    with ThreadPoolExecutor(4) as pool:
        statuses = Counter(pool.map(lambda _: ask(server, row, Step(200))[0].status, range(burst.sent)))
    yield from compare("statuses", dict(statuses), {200: burst.passed, 429: burst.sent - burst.passed})


def run_row(server: Server, row: Row) -> Iterator[str]:
    """Gives what is wrong."""
    start = server.output.stat().st_size
    for number, step in enumerate(row.steps, 1):
        faults = run_step(server, row, step) if isinstance(step, Step) else run_burst(server, row, step)
        try:
            yield from (f"step {number}: {fault}" for fault in faults)
        except (OSError, http.client.HTTPException) as error:
            yield f"step {number}: no answer: {error!r}"
    written = server.output.read_bytes()[start:].decode(errors="replace")
    codes = [found[1] for line in written.splitlines() if (found := WARNING.search(line))]
    yield from compare("warnings", codes, list(row.warnings))


def passes(name: str, rows: Sequence[Row], is_verbose: bool) -> bool:
    try:
        with serve(FRAMEWORKS[name], rows) as server:
            faults = [f"{row.name}: {fault}" for row in rows for fault in run_row(server, row)]
            if is_verbose:
                print(server.output.read_text("utf-8"))
    except (OSError, subprocess.SubprocessError) as error:
        faults = [str(error)]
    print(f"{name}: {'FAILED' if faults else f'{len(rows)} rows ok'}", *faults, sep="\n  ", flush=True)
    return not faults


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("frameworks", nargs="*", default=list(FRAMEWORKS), help=f"default: {' '.join(FRAMEWORKS)}")
    parser.add_argument("-k", default="", metavar="TEXT", help="only the rows with this text in their name")
    parser.add_argument("-v", action="store_true", help="print what the servers write")
    given = parser.parse_args()
    rows = [row for row in ROWS if given.k in row.name]
    if unknown := set(given.frameworks) - set(FRAMEWORKS):
        parser.error(f"{', '.join(unknown)} has no server; choose from {', '.join(FRAMEWORKS)}")
    if not rows:
        parser.error(f"no row has {given.k} in its name")
    results = [passes(name, rows, given.v) for name in given.frameworks]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
