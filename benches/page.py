"""Writes the tables of docs/performance.md and benches/README.md, and reads the figures that the chart shows.

Every benchmark program prints one line for each round, with tabs between five fields:

    WHAT  BESIDE  UNIT  OURS  THEIRS

The unit is `s`, `/s` or `B`. For a figure that is compared with nothing, BESIDE and THEIRS are empty. If the variable
ROWS is not empty, the program measures only the rows in it: each of its lines is WHAT, a tab, and BESIDE. Rows
that share their turns are all printed if one of them is asked for, and replace the earlier ones together.
"""

import math
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path
from statistics import median, quantiles

ROOT = Path(__file__).resolve().parents[1]
# Each table is on the one page that has its marker.
PAGES = [ROOT / "docs/performance.md", ROOT / "benches/README.md"]

HEAD = "| what | beside | ratio | ours | theirs |\n|---|---|--:|--:|--:|"
UNITS = {
    "s": [(1.0, " s"), (1e-3, " ms"), (1e-6, " µs"), (1e-9, " ns")],
    "/s": [(1.0, "/s")],
    "B": [(1e3, " kB"), (1.0, " bytes")],
}
# The upper quartile of a row's rounds may be this multiple of the lower one.
MAX_SPREAD = 1.25
MIN_ROUNDS = 5
# Even an idle virtual machine changes its speed for seconds at a time, and a table needs all of its rows.
ATTEMPTS = 15

# The rows of the chart: a label, and the row in PAGES. Each is beside a well-known library that does the same job, or
# beside the fastest one that we know. The README names their workloads.
HEADLINES = [
    ("Python check", "traffic", "Python", "limits, moving window"),
    ("Python check", "traffic", "Python", "floodgate-rs, fixed window"),
    ("Node.js check", "traffic", "Node.js", "rolling-rate-limiter"),
    ("Node.js check", "traffic", "Node.js", "fast-ratelimit, fixed window"),
    ("Rust token bucket", "memory", "Rust, token bucket", "governor"),
    ("FastAPI request with Redis", "with-redis", "FastAPI, 64 connections", "slowapi"),
    ("Fastify request with Redis", "with-redis", "Fastify, 64 connections", "@fastify/rate-limit"),
    ("CPU time of Redis, fixed window", "redis", "fixed window", "rate-limiter-flexible"),
    ("Worker cold start", "edge", "Hono, cold start", "hono-rate-limiter"),
]


class NoisyError(Exception):
    """Rows were rejected in every attempt."""


@dataclass
class Row:
    what: str
    beside: str
    unit: str
    rounds: list[list[float]] = field(default_factory=list)
    """Our figure for each round, and theirs if there is one."""

    def spread(self) -> float:
        """Returns the largest quotient of upper and lower quartile among ours, theirs and their ratio."""
        if self.unit == "B" and len(self.rounds) == 1:
            return 1
        if len(self.rounds) < MIN_ROUNDS:
            raise ValueError(f"{self} has {len(self.rounds)} rounds, must have at least {MIN_ROUNDS}")
        series = [*zip(*self.rounds, strict=True), [each[0] / each[-1] for each in self.rounds]]
        return max(upper / lower for lower, _, upper in (quantiles(each, method="inclusive") for each in series))

    def line(self, has_figures: bool = True) -> str:
        sides = [median(side) for side in zip(*self.rounds, strict=True)]
        amounts = [amount(value, self.unit) for value in sides] if has_figures else []
        cells = [self.what, self.beside, ratio(sides[0] / sides[1]) if self.beside else "", *amounts, "", ""]
        return "|" + "".join(f" {cell} |" if cell else " |" for cell in cells[:5])

    def __str__(self) -> str:
        return f'"{self.what}" beside {self.beside}' if self.beside else f'"{self.what}"'


def amount(value: float, unit: str) -> str:
    # A third digit of a time would change with every run.
    value = float(f"{value:.{3 if unit == 'B' else 2}g}")
    size, name = next((each for each in UNITS[unit] if value >= each[0]), UNITS[unit][-1])
    return f"{value / size:,.9g}{name}"


def ratio(value: float) -> str:
    return f"{value:#.2g}" if value < 9.95 else f"{value:.0f}"


def parse(output: str) -> dict[str, Row]:
    """Returns the rows in a program's output, by their line in ROWS."""
    rows: dict[str, Row] = {}
    for line in output.splitlines():
        fields = line.split("\t")
        if len(fields) != 5 or fields[2] not in UNITS:
            raise ValueError(f"a result is {line!r}, must be: what, beside, unit, ours, theirs")
        what, beside, unit, ours, theirs = fields
        values = [float(ours), float(theirs)] if beside else [float(ours)]
        if not all(0 < value < math.inf for value in values):
            raise ValueError(f"a result is {line!r}, must have positive numbers")
        rows.setdefault(f"{what}\t{beside}", Row(what, beside, unit)).rounds.append(values)
    if not rows:
        raise ValueError("there are no results")
    return rows


def steady_rows(run: Callable[[str], str]) -> list[Row]:
    """Measures a program's rows, and the noisy ones again. `run` takes the value of ROWS, and returns the output."""
    rows = parse(run(""))
    for attempt in range(1, ATTEMPTS + 1):
        noisy = {name: row for name, row in rows.items() if row.spread() > MAX_SPREAD}
        if not noisy:
            return list(rows.values())
        reason = "; ".join(f"the quartiles of {row} differ by {row.spread() - 1:.0%}" for row in noisy.values())
        if attempt < ATTEMPTS:
            print(f"Measuring again: {reason}", flush=True)
            rows |= parse(run("\n".join(noisy)))
    raise NoisyError(f"after {ATTEMPTS} attempts, {reason}. Measure on an idle machine")


def table(rows: list[Row]) -> str:
    """Gives figures only for the first comparison of each subject, because the machine's speed drifts between rows."""
    first = {row.what: row for row in reversed(rows)}
    return "\n".join([HEAD, *(row.line(row is first[row.what]) for row in rows)])


def find(text: str, part: str) -> re.Match[str]:
    found = re.search(rf"(?s)(?<=<!-- bench-{part} -->\n)(?:(?!<!--).)*(?=<!-- end -->)", text)
    if not found:
        raise ValueError(f"the page needs the lines <!-- bench-{part} --> and <!-- end -->")
    return found


def figures(text: str, part: str, what: str, beside: str) -> list[str]:
    """Returns the ratio, ours and theirs, as the page states them."""
    for line in find(text, part)[0].splitlines():
        if line.startswith(f"| {what} | {beside} |"):
            return [cell.strip() for cell in line.split("|")[3:6]]
    raise ValueError(f"the table of {part} has no row {what!r} beside {beside!r}")


def read_pages() -> str:
    return "".join(file.read_text(encoding="utf-8") for file in PAGES)


def comparison(quotient: str, beside: str) -> str:
    """Returns the label of a bar, for the ratio of our time to theirs as the page states it."""
    value, library = float(quotient), beside.partition(",")[0]
    factor = ratio(max(value, 1 / value))
    if factor == "1.0":
        return f"as fast as {library}"
    return f"{factor}\N{MULTIPLICATION SIGN} {'faster' if value < 1 else 'slower'} than {library}"


def write(file: Path, part: str, content: str) -> None:
    text = file.read_text(encoding="utf-8")
    start, end = find(text, part).span()
    file.write_text(f"{text[:start]}\n{content}\n\n{text[end:]}", encoding="utf-8")


def page_of(pages: list[Path], part: str) -> Path:
    marker = f"<!-- bench-{part} -->"
    found = [page for page in pages if marker in page.read_text(encoding="utf-8")]
    if len(found) != 1:
        raise ValueError(f"{len(found)} pages have the line {marker}, must be exactly one")
    return found[0]


def update(pages: list[Path], parts: Iterable[str], measure: Callable[[str], tuple[list[Row], str]]) -> dict[str, str]:
    """Rewrites each part with the rows and the caption that `measure` returns. Returns why parts have failed."""
    failed = {}
    for part in parts:
        try:
            page = page_of(pages, part)
            rows, caption = measure(part)
            write(page, part, f"{table(rows)}\n\n{caption}")
        except Exception as error:  # Whatever it is, the other parts still run.
            failed[part] = f"{type(error).__name__}: {error}"
    return failed
