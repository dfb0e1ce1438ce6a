"""Builds the cases of leases with IDs."""

from case import Disagreement

from leases.store import LeaseStore

ID_BYTES = 12


def summary(reply: dict | int) -> str | int:
    """Returns a count, "blocked", "denied", or "allowed" with the remaining places."""
    if isinstance(reply, int):
        return reply
    if reply["kind"] == "allowed":
        return f"allowed {reply['remaining']}"
    return "blocked" if reply.get("blocked") else "denied"


class Leases:
    """Runs steps on the model, and records them. `says` is the summary that the case's author expects."""

    type = "leases"
    fault = ()

    def __init__(self, name: str, why: str, limit: int, lease_ms: int = 1_000) -> None:
        self.name = name
        self.why = why
        self.limit = limit
        self.now_ms = 0
        self.store = LeaseStore(lease_ms)
        self.steps: list[dict] = []

    def at(self, now_ms: int) -> "Leases":
        self.now_ms = now_ms
        return self

    def put(self, name: str, says: str | None = None, limit: int | None = None) -> dict:
        lease, limit = lease_id(name), limit or self.limit
        made = self.store.put(lease, limit, self.now_ms)
        self._add({"op": "put", "id": lease, "limit": limit}, made, says)
        return made

    def drop(self, name: str, says: int | None = None) -> None:
        self._add({"op": "drop", "id": lease_id(name)}, self.store.drop(lease_id(name), self.now_ms), says)

    def bury(self, name: str, says: int | None = None) -> None:
        self._add({"op": "bury", "id": lease_id(name)}, self.store.bury(lease_id(name), self.now_ms), says)

    def check(self, says: str | None = None) -> dict:
        made = self.store.check(self.limit, self.now_ms)
        self._add({"op": "check", "limit": self.limit}, made, says)
        return made

    def release(self, at_ms: int, says: int | None = None) -> None:
        self._add({"op": "release", "at_ms": at_ms}, self.store.release(at_ms, self.now_ms), says)

    def block(self, for_ms: int) -> None:
        self._add({"op": "block", "for_ms": for_ms}, self.store.block(for_ms, self.now_ms), None)

    def reset(self, op: str = "reset") -> None:
        self.store.reset()
        self.steps.append({"op": op, "now_ms": self.now_ms})

    def as_data(self) -> dict:
        return {"name": self.name, "why": self.why, "lease_ms": self.store.lease_ms, "steps": self.steps}

    def _add(self, step: dict, reply: dict | int, says: str | int | None) -> None:
        if says is not None and says != summary(reply):
            raise Disagreement(f"{self.name}, step {len(self.steps)}: {says!r}, but the model says {summary(reply)!r}")
        self.steps.append({**step, "now_ms": self.now_ms, "expect": reply})


def lease_id(name: str) -> str:
    return name.encode("latin-1").ljust(ID_BYTES, b"\0").hex()
