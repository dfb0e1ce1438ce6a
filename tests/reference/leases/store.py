"""The model of one key of a concurrency limit in a store with lease IDs.

The sliding window's log is the only count. An ID is held while the log has an unexpired grant at the ID's time.
"""

from algorithms import SlidingWindow
from identity import row_key
from model import MINUTE_MS, Limiter, Row, decision

KEY = {"text": "key"}
WIDE_LIMIT = 99_991


class Unswept(Limiter):
    """Redis and PostgreSQL have no sweeps that move a key's time."""

    def _sweep_if_due(self, now_ms: int) -> None:
        pass


class LeaseStore:
    def __init__(self, lease_ms: int) -> None:
        self.lease_ms = lease_ms
        self.rows: dict[object, Row] = {}
        self.granted_at: dict[str, int] = {}
        self.buried_at: dict[str, int] = {}

    def put(self, lease: str, limit: int, now_ms: int) -> dict:
        peeked = self._limiter(limit).peek(KEY, now_ms)
        now = peeked["at_ms"]
        if peeked.get("blocked"):
            return peeked
        if self._is_buried(lease, now_ms, now):
            # Another ID may be allowed at once, so there is nothing to wait for.
            return decision("denied", 0, limit, 0, 1, 0, 0, now)
        was_held = self._release_grant(lease, now_ms) == 1
        made = self.check(WIDE_LIMIT if was_held else limit, now_ms)
        if made["kind"] != "allowed":
            return made
        self.granted_at[lease] = now
        self.buried_at.pop(lease, None)
        window = SlidingWindow({"limit": limit, "window_ms": self.lease_ms})
        log = self.rows[row_key(KEY)].states[0]
        return decision(
            "allowed", 0, limit, window.remaining(log), 1, now - now_ms + window.reset_wait(log, now), 0, now
        )

    def drop(self, lease: str, now_ms: int) -> int:
        released = self._release_grant(lease, now_ms)
        self.granted_at.pop(lease, None)
        return released

    def bury(self, lease: str, now_ms: int) -> int:
        self.buried_at[lease] = now_ms
        return self.drop(lease, now_ms)

    def reset(self) -> None:
        self.rows.clear()
        self.granted_at.clear()
        self.buried_at.clear()

    # Operations without an ID. A stored key can hold the anonymous grants of `check`.

    def check(self, limit: int, now_ms: int) -> dict:
        return self._limiter(limit).check(KEY, now_ms)

    def release(self, at_ms: int, now_ms: int) -> int:
        return self._limiter(WIDE_LIMIT).refund(KEY, {"kind": "allowed", "at_ms": at_ms, "cost": 1}, now_ms)

    def block(self, for_ms: int, now_ms: int) -> dict:
        return self._limiter(WIDE_LIMIT).block(KEY, now_ms, for_ms)

    def _release_grant(self, lease: str, now_ms: int) -> int:
        return self.release(self.granted_at[lease], now_ms) if lease in self.granted_at else 0

    def _is_buried(self, lease: str, now_ms: int, now: int) -> bool:
        """A tombstone that is more than a minute ahead of the key was written under a wrong clock."""
        return lease in self.buried_at and now_ms - self.lease_ms < self.buried_at[lease] <= now + MINUTE_MS

    def _limiter(self, limit: int) -> Limiter:
        limiter = Unswept([{"algorithm": "sliding_window", "limit": limit, "window_ms": self.lease_ms}])
        limiter.rows = self.rows
        return limiter
