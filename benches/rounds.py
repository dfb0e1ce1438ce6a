"""Lets the sides of a comparison take turns, and prints each round as page.py reads it."""

import os
from collections.abc import Callable, Sequence

ROUNDS = int(os.environ.get("ROUNDS", "9"))
ROWS = os.environ.get("ROWS", "").splitlines()

# Takes one turn, and returns the seconds for one call.
Side = Callable[[], float]


def is_wanted(what: str, beside: str) -> bool:
    return not ROWS or f"{what}\t{beside}" in ROWS


def report(what: str, beside: str, unit: str, ours: float, theirs: float) -> None:
    print(what, beside, unit, ours, theirs, sep="\t", flush=True)


def compare(what: str, beside: str, turns: int, create: Callable[[], tuple[Side, Side]]) -> None:
    """Measures our side and theirs, after a round that is not counted. Short turns spread other load over both."""
    if not is_wanted(what, beside):
        return
    sides = create()
    for number in range(ROUNDS + 1):
        seconds = [0.0, 0.0]
        for turn in range(number, number + turns):
            for side in (turn % 2, 1 - turn % 2):
                seconds[side] += sides[side]() / turns
        if number > 0:
            report(what, beside, "s", *seconds)


def interleaved_rounds(sides: Sequence[Side], turns: int) -> list[list[float]]:
    """Returns each round's seconds for each side, after a turn that is not counted.

    The rounds take turns too, so a change in the machine's speed reaches them all.
    """
    for warm_up in sides:
        warm_up()
    rounds = [[0.0] * len(sides) for _ in range(ROUNDS)]
    for turn in range(turns):
        for seconds in rounds:
            for place in range(len(sides)):
                side = (turn + place) % len(sides)
                seconds[side] += sides[side]() / turns
    return rounds
