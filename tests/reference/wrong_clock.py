"""The model of one key in a store whose clock can jump: `Limiter` of model.py, with the rule for wrong clocks.

tests/deploys compares each shared store with it. Calls that supply a time do not follow this rule.
"""

from dataclasses import dataclass
from typing import Any

from identity import row_key
from model import MINUTE_MS, Limiter, Row
from policy import MAX_BLOCK_MS

KEY = {"text": "key"}
WRITES = ("check", "charge", "block")
READS = ("peek", "usage")


@dataclass(frozen=True)
class Clocks:
    """The times at one call. The file store is on the caller's machine, so there the first two are equal."""

    store_ms: int
    caller_ms: int
    sweep_ms: int = 0
    """When the store last swept."""

    def trusts_store(self, ahead_ms: int) -> bool:
        return abs(self.caller_ms - self.store_ms) < abs(self.caller_ms - ahead_ms)


def clamped(limiter: Limiter, row: Row | None, clocks: Clocks) -> Row | None:
    """Returns the row with its times clamped if a clock was wrong when it was written, and otherwise unchanged."""
    if row is None:
        return None
    latest_ms = clocks.store_ms + (MAX_BLOCK_MS if row.blocked else 0)
    is_ahead = row.clock > latest_ms + (0 if row.blocked else MINUTE_MS)
    if not (is_ahead and clocks.trusts_store(row.clock)):
        return row
    states = [policy.cut(state, latest_ms) for policy, state in zip(limiter.policies, row.states, strict=True)]
    return Row(latest_ms, states, row.blocked)


def call(policies: list[dict], row: Row | None, clocks: Clocks, method: str, argument: Any) -> tuple[Any, Row | None]:
    """Returns the result of a method and the row after it. `argument` is a cost, a length, a decision or an index."""
    limiter = Limiter(policies)
    seen = clamped(limiter, row, clocks) if method in WRITES + READS else row
    if seen is not None:
        limiter.rows[row_key(KEY)] = Row(seen.clock, list(seen.states), seen.blocked)
    if clocks.sweep_ms <= clocks.store_ms + MINUTE_MS or not clocks.trusts_store(clocks.sweep_ms):
        limiter.sweep_time = clocks.sweep_ms
    if method == "refund":
        result = limiter.refund(KEY, argument, clocks.store_ms)
    elif method == "usage":
        result = limiter.usage(KEY, clocks.store_ms)[argument]
    else:
        result = getattr(limiter, method)(KEY, clocks.store_ms, argument)
    return result, row if method in READS else limiter.rows.get(row_key(KEY))
