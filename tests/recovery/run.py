"""Overloads or stalls each remote store, and checks that the limiter recovers. Prints the results as Markdown.

The exit status is 1 if a cell has failed, and otherwise 3 if the machine was too busy to judge one.
"""

import argparse
import asyncio
import random
import re
import sys
import traceback
from concurrent.futures import ProcessPoolExecutor
from contextlib import AsyncExitStack
from dataclasses import dataclass
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import pooler_pause
import report
import rules
from cells import EVENTS, LIMITS, STORES, TABLE, Cell
from deployment import deploy
from traffic import Traffic
from workers import THIS_CHECKOUT

ALL = [*TABLE, pooler_pause.NAME]
CELL_NAME = f"({'|'.join(STORES)})-({'|'.join(LIMITS)})-(allow|local|deny)-({'|'.join(EVENTS)})-[1-9]"


@dataclass(frozen=True)
class Result:
    verdict: str
    row: str = ""
    note: str = ""
    details: str = ""


async def measure(name: str, checkout: Path, is_brief: bool) -> Result:
    async with AsyncExitStack() as stack:
        if name == pooler_pause.NAME:
            before, after = await pooler_pause.measure(checkout, stack)
            verdict = "passed" if after < pooler_pause.MAX_WAL_BYTES else "failed"
            note = f"WAL per job: {before:,} bytes before a PgBouncer `PAUSE`, and {after:,} after it ({verdict})."
            return Result(verdict, note=note)

        cell = Cell.named(name)
        bottleneck, workers = await deploy(cell, checkout, stack)
        seconds = await Traffic(cell, bottleneck, workers, rules.length_s(cell, is_brief)).run()

    measurement = rules.Measurement(cell, seconds, is_brief)
    note = ""
    if measurement.verdict() == "starved":
        note = f"NOT RUN: {name}: the machine is starved, a call started {measurement.lag_s():.2f} s late"
    return Result(measurement.verdict(), report.summary(measurement), note, report.timeline(measurement))


def run_cell(options: argparse.Namespace, name: str) -> Result:
    try:
        result = asyncio.run(measure(name, options.checkout.resolve(), options.brief))
    except Exception as error:
        result = Result("failed", note=f"{name} has crashed: {error!r}", details=traceback.format_exc())
    progress = f"{name}: {result.verdict}\n"
    if options.verbose or result.verdict != "passed":
        progress += f"\n{result.details}\n\n"
    sys.stderr.write(progress)
    return result


def run_cells(options: argparse.Namespace, names: list[str]) -> list[Result]:
    # Some stores need much more CPU time than others, so their cells should not run together.
    shuffled = random.Random(0).sample(names, len(names))
    with ProcessPoolExecutor(options.jobs) as pool:
        runs = {name: pool.submit(run_cell, options, name) for name in shuffled}

    results = []
    for name in names:
        result = runs[name].result()
        # Cells whose spikes coincide can starve each other, which says nothing about the limiter.
        if result.verdict == "starved":
            sys.stderr.write(f"{name}: repeating it alone\n")
            result = run_cell(options, name)
        results.append(result)
    return results


def select(pattern: str) -> list[str]:
    if re.fullmatch(CELL_NAME, pattern):
        return [pattern]
    names = [name for name in ALL if pattern in name]
    if not names:
        raise argparse.ArgumentTypeError(f"{pattern} is in no name of the table, and does not match {CELL_NAME}")
    return names


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cells", nargs="*", type=select, help="part of a name, or STORE-LIMIT-MODE-EVENT-PROCESSES")
    parser.add_argument("--checkout", type=Path, default=THIS_CHECKOUT, help="test the packages that are built there")
    parser.add_argument("--jobs", type=int, default=6, help="how many cells run at once")
    parser.add_argument("--brief", action="store_true", help="end soon after the recovery, and do not judge costs")
    parser.add_argument("--verbose", action="store_true", help="print each second of every cell, even if it passes")
    options = parser.parse_args()
    names = [name for selected in options.cells for name in selected] or ALL
    results = run_cells(options, names)

    print(report.HEADER, *(result.row for result in results if result.row), sep="\n")
    for result in results:
        if result.note:
            print(f"\n{result.note}")
    verdicts = [result.verdict for result in results]
    print(f"\n{verdicts.count('passed')} passed\n{verdicts.count('failed')} failed")
    if "failed" in verdicts:
        return 1
    return 3 if "starved" in verdicts else 0


if __name__ == "__main__":
    sys.exit(main())
