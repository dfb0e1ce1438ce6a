"""Sends the same bursts of calls to a library and to its port, on a manual clock, and compares the allowed calls."""

import traceback
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import NamedTuple
from unittest import mock

from porting import START_MS
from ratelimit.testing import ManualClock, use_clock

Call = Callable[[int], bool]
"""Takes the number of a call within its burst, and returns whether the call is allowed."""
Side = Callable[[], AbstractContextManager[Call]]


class Accepted(NamedTuple):
    """A difference by its name in differences.md, and the calls of each burst that the port allows because of it."""

    name: str
    allowed: list[int]


class Row(NamedTuple):
    name: str
    peer: Side
    port: Side
    bursts: dict[int, int]
    """The number of calls at each time, in milliseconds from the start."""
    allowed: list[int]
    """The calls of each burst that the peer allows. The port must allow the same ones, unless `accepted` is set."""
    accepted: Accepted | None = None


def send_bursts(side: Side, bursts: dict[int, int]) -> list[list[bool]]:
    clock = ManualClock(START_MS)
    results = []
    with use_clock(clock), mock.patch("time.time", lambda: clock.now_ms / 1000), side() as call:
        for at_ms, calls in bursts.items():
            clock.advance(START_MS + at_ms - clock.now_ms)
            results.append([call(number) for number in range(calls)])
    return results


def compare(row: Row) -> str | None:
    theirs = send_bursts(row.peer, row.bursts)
    their_counts = [sum(burst) for burst in theirs]
    if their_counts != row.allowed:
        return f"the peer allows {their_counts} calls, expected {row.allowed}"
    ours = send_bursts(row.port, row.bursts)
    our_counts = [sum(burst) for burst in ours]
    expected = row.accepted.allowed if row.accepted else row.allowed
    if our_counts != expected:
        return f"the peer allows {their_counts} calls and the port {our_counts}, expected {expected}"
    if not row.accepted and ours != theirs:
        return "the port allows as many calls as the peer, but other ones"
    return None


def count_failures(peer: str, rows: list[Row]) -> int:
    """Prints the failures, and returns their number."""
    failed = 0
    for row in rows:
        try:
            difference = compare(row)
        except Exception:
            difference = traceback.format_exc()
        if difference is not None:
            failed += 1
            print(f"FAILED {peer}, {row.name}: {difference}", flush=True)
    print(f"{peer}: {len(rows) - failed} of {len(rows)} rows of the guide agree", flush=True)
    return failed
