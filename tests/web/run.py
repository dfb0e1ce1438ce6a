"""Sends the table's requests and generated ones to a real server of each framework, and checks the outcomes."""

import argparse
import math
import random
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from frameworks import FRAMEWORKS, Command
from generator import REQUESTS, generate
from row import Row
from rows import run_row
from search import compare_all, reduce
from server import serve
from table import ROWS


def faults_of_rows(command: Command, traits: Sequence[str], rows: Sequence[Row]) -> list[str]:
    with serve(command, [{"path": f"/{row.name}", "limits": row.limits} for row in rows]) as server:
        return [f"{row.name}: {fault}" for row in rows for fault in run_row(server, row, traits)]


def faults_of_seeds(command: Command, traits: Sequence[str], seeds: range, reduced: int) -> Iterator[str]:
    applications = [generate(seed, traits) for seed in seeds]
    results = zip(seeds, applications, compare_all(command, applications, traits), strict=True)
    failing = [(seed, application, found) for seed, application, found in results if found]
    for seed, application, found in failing[:reduced]:
        yield f"seed {seed}: {reduce(command, application, found, traits)}"
    if failing[reduced:]:
        yield f"also failing: {', '.join(f'{seed} ({found.part})' for seed, _, found in failing[reduced:])}"


def passes(name: str, rows: Sequence[Row], seeds: range, reduced: int) -> bool:
    framework = FRAMEWORKS[name]
    try:
        with tempfile.TemporaryDirectory(prefix="ratelimit-web-") as folder:
            command = framework.command(Path(folder))
            faults = faults_of_rows(command, framework.traits, rows) if rows else []
            faults += faults_of_seeds(command, framework.traits, seeds, reduced)
    except (OSError, subprocess.SubprocessError) as error:
        faults = [str(error)]
    done = f"{len(rows)} rows and {len(seeds) * REQUESTS} generated requests ok"
    print(f"{name}: {'FAILED' if faults else done}", *faults, sep="\n  ", flush=True)
    return not faults


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("frameworks", nargs="*", default=list(FRAMEWORKS), help=f"default: {' '.join(FRAMEWORKS)}")
    parser.add_argument("-k", metavar="TEXT", help="only the rows with this text in their name")
    parser.add_argument("--seed", type=int, help="no rows, and the applications from this seed on")
    parser.add_argument("--new", action="store_true", help="no rows, and the applications from a random seed on")
    parser.add_argument("--requests", type=int, default=320, help="generated requests per framework; default: 320")
    parser.add_argument("--reduce", type=int, default=1, metavar="N", help="failing seeds to reduce; default: 1")
    given = parser.parse_args()
    if unknown := set(given.frameworks) - set(FRAMEWORKS):
        parser.error(f"{', '.join(unknown)} has no server; choose from {', '.join(FRAMEWORKS)}")
    seed = random.randrange(10**9) if given.new else given.seed
    rows = [row for row in ROWS if (given.k or "") in row.name] if seed is None else []
    if given.k and not rows:
        parser.error(f"no row has {given.k} in its name")
    count = 0 if given.k else math.ceil(given.requests / REQUESTS)
    results = []
    for name in given.frameworks:
        # The frameworks of one language share most of their code, so each has fixed seeds of its own.
        first = 1000 * list(FRAMEWORKS).index(name) if seed is None else seed
        results.append(passes(name, rows, range(first, first + count), given.reduce))
        seed = seed + count if given.new and seed is not None else seed
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
