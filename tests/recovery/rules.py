"""The rules that a cell must meet. README.md states them."""

from dataclasses import dataclass

from cells import EVENT_START_S, Cell
from traffic import Second

MIN_SUSTAINED_SHARE = 0.5
MIN_HEALTHY_SHARE = 0.99
# The sizes of batches vary, and so do heartbeats and renewals.
COST_TOLERANCE = 0.15
MAX_LAG_S = 0.25

WARM_UP_S = 2
# One second has too few calls to tell 99 % from 100 %.
WINDOW_S = 3
# A queue hides the start of a sustained overload.
QUEUE_FILL_S = 10
CLEANUP_S = 10
COST_WINDOW_S = 5
DEADLINE_S = 1


def length_s(cell: Cell, is_brief: bool) -> int:
    """Returns how long the traffic must last. A brief run ends before the rule about costs applies."""
    recovered_s = cell.event_end_s + cell.event.recovery_limit_s
    return recovered_s + (WINDOW_S if is_brief else CLEANUP_S + COST_WINDOW_S)


def store_share(seconds: list[Second]) -> float:
    return sum(second.outcomes["store"] for second in seconds) / sum(second.calls for second in seconds)


def cost_per_call(seconds: list[Second]) -> dict[str, float]:
    calls = sum(second.calls for second in seconds)
    return {
        "commands": sum(second.commands for second in seconds) / calls,
        "bytes": sum(second.bytes for second in seconds) / calls,
    }


@dataclass(frozen=True)
class Measurement:
    cell: Cell
    seconds: list[Second]
    is_brief: bool = False

    @property
    def before(self) -> list[Second]:
        """Leaves out the calls that can still be in flight when the event starts."""
        return self.seconds[WARM_UP_S : EVENT_START_S - DEADLINE_S]

    @property
    def during(self) -> list[Second]:
        skipped_s = QUEUE_FILL_S if self.cell.event.is_sustained else 0
        return self.seconds[EVENT_START_S + skipped_s : self.cell.event_end_s]

    @property
    def last(self) -> list[Second]:
        """Leaves out the second with the most bytes, in which a cluster's leader may list the keys that it swept."""
        by_bytes = sorted(self.seconds[-COST_WINDOW_S:], key=lambda second: second.bytes)
        return by_bytes[:-1]

    def lag_s(self) -> float:
        """Returns the longest lag, except in the warm-up, when a worker still loads and compiles code."""
        return max(second.lag_s for second in self.seconds[WARM_UP_S:])

    def recovery_s(self) -> int | None:
        """Returns the time after the event from which every window is healthy, or None if the last one is not."""
        after = self.seconds[self.cell.event_end_s :]
        recovery_s = None
        for start in reversed(range(len(after) - WINDOW_S + 1)):
            if store_share(after[start : start + WINDOW_S]) < MIN_HEALTHY_SHARE:
                break
            recovery_s = start
        return recovery_s

    def failed_open(self) -> int:
        """Counts the calls that have failed open, except under `allow` while a stalled store counts as failed."""
        seconds = self.seconds
        if self.cell.event.is_stall and self.cell.on_store_error == "allow":
            seconds = seconds[: EVENT_START_S - DEADLINE_S] + seconds[self.cell.event_end_s + DEADLINE_S :]
        return sum(second.outcomes["open"] for second in seconds)

    def violations(self) -> list[str]:
        found = []
        cost_before = cost_per_call(self.before)
        if store_share(self.before) < MIN_HEALTHY_SHARE:
            found.append("unhealthy before the event")
        # The loads are wrong if the proxy miscounts commands, as after a change to a protocol.
        if abs(cost_before["commands"] / self.cell.commands_per_call - 1) > COST_TOLERANCE:
            found.append("calibration")
        if self.cell.event.is_sustained and store_share(self.during) < MIN_SUSTAINED_SHARE:
            found.append("goodput")
        recovery_s = self.recovery_s()
        if recovery_s is None or recovery_s > self.cell.event.recovery_limit_s:
            found.append("recovery")
        for unit, cost in cost_per_call(self.last).items():
            if not self.is_brief and cost > cost_before[unit] * (1 + COST_TOLERANCE):
                found.append(unit)
        if self.failed_open():
            found.append("fails open")
        if any(second.undecided for second in self.seconds):
            found.append("calls without a decision")
        return found

    def verdict(self) -> str:
        if self.lag_s() > MAX_LAG_S:
            return "starved"
        return "failed" if self.violations() else "passed"
