"""Lets the sides of a comparison take turns, and prints each round as page.py reads it."""

import os
from collections.abc import Callable, Iterator, Sequence

ROUNDS = int(os.environ.get("ROUNDS", "9"))

# Measures once, and returns the seconds for one call.
Side = Callable[[], float]


def report(what: str, beside: str, unit: str, ours: float, theirs: float) -> None:
    print(what, beside, unit, ours, theirs, sep="\t", flush=True)


def alternate(sides: Sequence[Side], rounds: int = ROUNDS) -> Iterator[list[float]]:
    """Yields the results of all sides for each round, after one that is not counted."""
    for number in range(rounds + 1):
        step = 1 if number % 2 else -1
        results = [side() for side in sides[::step]][::step]
        if number > 0:
            yield results


def compare(what: str, beside: str, ours: Side, theirs: Side) -> None:
    for results in alternate([ours, theirs]):
        report(what, beside, "s", *results)
