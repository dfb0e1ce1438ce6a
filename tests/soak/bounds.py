"""What the manual promises, held against the record of a soak run. Each function yields what was broken."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from statistics import median
from typing import NamedTuple

LIMIT = 10
WINDOW_S = 2
WAIT_S = 3
DEADLINE_S = 1
# How long after a fault a store may be skipped: a deadline, the next probe, and its answer.
RECOVERY_S = 3
# What a busy machine may add to a call.
SLACK_S = 1
# How much a process may grow from the second quarter of a run to the last.
GROWTH = {"memory in KiB": 1024, "threads": 1, "descriptors": 2}
# How much a store may grow from the middle third of a recycling run to the last. Steady growth would give 1.5.
STORE_FACTOR = 1.2
# What the workers of one moment may add to that.
STORE_SLACK = {"keys": 200, "KiB": 100, "connections": 2}


class Call(NamedTuple):
    process: int
    method: str
    began: float
    ended: float
    window: int
    allowed: bool
    decider: str

    @staticmethod
    def read(line: str) -> "Call":
        process, method, began, ended, at_ms, allowed, decider = line.split()
        window = int(at_ms) // (1000 * WINDOW_S)
        return Call(int(process), method, float(began), float(ended), window, allowed == "True", decider)


class Fault(NamedTuple):
    process: int
    began: float
    ended: float
    may_fail_store: bool
    may_add_limit: bool


def near(faults: list[Fault], began: float, ended: float) -> list[Fault]:
    return [fault for fault in faults if fault.began <= ended and began <= fault.ended + RECOVERY_S]


def permits(calls: list[Call], faults: list[Fault]) -> Iterator[str]:
    """A window has one limit from the store, and at most one from each process. Only failed checks have no bound."""
    windows: dict[tuple[str, int], list[Call]] = defaultdict(list)
    for call in calls:
        windows[call.method, call.window].append(call)
    full = set()
    for (method, window), made in windows.items():
        where = f"{method} in the window at {window * WINDOW_S}"
        disturbing = near(faults, window * WINDOW_S, (window + 1) * WINDOW_S)
        granted = sum(call.allowed and call.decider == "store" for call in made)
        bound = LIMIT * (1 + sum(fault.may_add_limit for fault in disturbing))
        if granted > bound:
            yield f"{where}: the store granted {granted}, at most {bound} are right"
        if granted == LIMIT:
            full.add(method)
        is_calm = not disturbing and all(call.decider == "store" for call in made)
        if method == "check" and is_calm and granted < min(LIMIT, len(made)):
            yield f"{where}: only {granted} of {len(made)} calls passed"
        local = ("busy",) if method == "check" else ("busy", "failed")
        for process, count in Counter(call.process for call in made if call.allowed and call.decider in local).items():
            if count > LIMIT:
                yield f"{where}: process {process} granted {count} by itself, at most {LIMIT} are right"
    for method in {"check", "consume"} - full:
        yield f"{method} never used up a window"


def failures(calls: list[Call], faults: list[Fault]) -> Iterator[str]:
    """A healthy store never counts as failed, and a call ends in its time unless its own process is paused."""
    for call in calls:
        where = f"{call.method} of process {call.process} at {call.began:.1f}"
        disturbing = near(faults, call.began, call.ended)
        if call.decider == "failed" and not any(fault.may_fail_store for fault in disturbing):
            yield f"{where}: a healthy store counted as failed"
        longest = DEADLINE_S + SLACK_S + (WAIT_S if call.method == "consume" else 0)
        if call.ended - call.began > longest and not any(fault.process == call.process for fault in disturbing):
            yield f"{where}: it took {call.ended - call.began:.1f} s"


def levels(samples: list[int]) -> tuple[float, float]:
    """Returns the middle values of the second quarter and of the last."""
    quarter = len(samples) // 4
    return median(samples[quarter : 2 * quarter]), median(samples[-quarter:])


def growth(samples: dict[str, list[int]]) -> Iterator[str]:
    for name, most in GROWTH.items():
        early, late = levels(samples[name])
        if late > early + most:
            yield f"{name} grew from {early:.0f} to {late:.0f}"


class Level(NamedTuple):
    """A quantity in the middle third of a recycling run and in the last, and the most that the last may be."""

    name: str
    early: float
    late: float
    most: float


def thirds(samples: list[int]) -> tuple[list[int], list[int]]:
    """Omits the first third, because PostgreSQL keeps a row for up to two minutes after it has expired."""
    third = len(samples) // 3
    return samples[third : 2 * third], samples[-third:]


def process_level(name: str, resource: str, samples: list[int]) -> Level:
    early, late = (median(third) for third in thirds(samples))
    return Level(name, early, late, early + GROWTH[resource])


def store_level(name: str, quantity: str, samples: list[int]) -> Level:
    if quantity == "connections":
        early, late = (median(third) for third in thirds(samples))
        return Level(name, early, late, early + STORE_SLACK[quantity])
    # A store deletes in waves, so its peaks are compared.
    early, late = map(max, thirds(samples))
    return Level(name, early, late, early * STORE_FACTOR + STORE_SLACK.get(quantity, 0))
