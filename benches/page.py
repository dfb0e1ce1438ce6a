"""Writes the tables of docs/performance.md.

Every benchmark program prints one line for each round, with tabs between five fields:

    WHAT  BESIDE  UNIT  OURS  THEIRS

The unit is `s` or `B`. For a figure that is compared with nothing, BESIDE and THEIRS are empty.
"""

import math
import re
from collections.abc import Callable, Iterable
from pathlib import Path
from statistics import median

HEAD = "| what | beside | ratio | range | ours | theirs |\n|---|---|--:|--:|--:|--:|"
UNITS = {"s": [(1.0, "s"), (1e-3, "ms"), (1e-6, "µs"), (1e-9, "ns")], "B": [(1e3, "kB"), (1.0, "bytes")]}


def amount(value: float, unit: str) -> str:
    value = float(f"{value:.3g}")
    size, name = next((each for each in UNITS[unit] if abs(value) >= each[0]), UNITS[unit][-1])
    return f"{value / size:g} {name}"


def ratio(value: float) -> str:
    return f"{value:.2g}" if abs(value) < 0.1 else f"{value:.2f}" if value < 10 else f"{value:.0f}"


def row(what: str, beside: str, unit: str, rounds: list[list[float]]) -> str:
    ours, *theirs = (amount(median(side), unit) for side in zip(*rounds, strict=True))
    if not beside:
        return f"| {what} | | | | {ours} | |"
    # What a limit adds to a request is a difference, which noise can bring to zero. Such a round has no ratio.
    ratios = sorted(mine / other for mine, other in rounds if other > 0)
    if 2 * len(ratios) <= len(rounds) or median(ratios) <= 0:
        raise ValueError(f"{what} beside {beside} is lost in noise: measure on an idle machine")
    spread = f"{ratio(ratios[0])} to {ratio(ratios[-1])}" if len(ratios) > 1 else ""
    return f"| {what} | {beside} | {ratio(median(ratios))} | {spread} | {ours} | {theirs[0]} |"


def table(output: str) -> str:
    """Returns the table for the lines of benchmark programs."""
    rows: dict[tuple[str, str, str], list[list[float]]] = {}
    for line in output.splitlines():
        fields = line.split("\t")
        if len(fields) != 5 or fields[2] not in UNITS:
            raise ValueError(f"a result is {line!r}, must be: what, beside, s or B, ours, theirs")
        what, beside, unit, ours, theirs = fields
        values = [float(ours), float(theirs)] if beside else [float(ours)]
        if not all(map(math.isfinite, values)):
            raise ValueError(f"a result is {line!r}, must have finite numbers")
        rows.setdefault((what, beside, unit), []).append(values)
    if not rows:
        raise ValueError("there are no results")
    return "\n".join([HEAD, *(row(*name, rounds) for name, rounds in rows.items())])


def find(text: str, part: str) -> re.Match[str]:
    found = re.search(rf"(?s)(?<=<!-- bench-{part} -->\n)(?:(?!<!--).)*(?=<!-- end -->)", text)
    if not found:
        raise ValueError(f"the page needs the lines <!-- bench-{part} --> and <!-- end -->")
    return found


def ratio_in(text: str, part: str, what: str, beside: str) -> float:
    """Returns a ratio that the page states."""
    for line in find(text, part)[0].splitlines():
        if line.startswith(f"| {what} | {beside} |"):
            return float(line.split("|")[3])
    raise ValueError(f"the table of {part} has no row {what!r} beside {beside!r}")


def update(page: Path, parts: Iterable[str], measure: Callable[[str], tuple[str, str]]) -> dict[str, str]:
    """Rewrites each part with the results and the caption that `measure` returns. Returns why parts have failed."""
    failed = {}
    for part in parts:
        try:
            output, caption = measure(part)
            text = page.read_text(encoding="utf-8")
            start, end = find(text, part).span()
            page.write_text(f"{text[:start]}\n{table(output)}\n\n{caption}\n\n{text[end:]}", encoding="utf-8")
        except Exception as error:  # Whatever it is, the other parts still run.
            failed[part] = f"{type(error).__name__}: {error}"
    return failed
