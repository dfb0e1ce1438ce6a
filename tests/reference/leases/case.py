"""Builds and describes the cases of leases with IDs."""

from case import Disagreement
from schema import COUNT, HEX, NAMED, record, ref, schema

from leases.store import LeaseStore

ID_BYTES = 12
TEXT = {"type": "string"}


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

    def forget_log(self) -> None:
        self.store.forget_log()
        self.steps.append({"op": "forget_log", "now_ms": self.now_ms})

    def as_data(self) -> dict:
        return {"name": self.name, "why": self.why, "lease_ms": self.store.lease_ms, "steps": self.steps}

    def _add(self, step: dict, reply: dict | int, says: str | int | None) -> None:
        if says is not None and says != summary(reply):
            raise Disagreement(f"{self.name}, step {len(self.steps)}: {says!r}, but the model says {summary(reply)!r}")
        self.steps.append({**step, "now_ms": self.now_ms, "expect": reply})


def lease_id(name: str) -> str:
    return name.encode("latin-1").ljust(ID_BYTES, b"\0").hex()


def lease_schema() -> dict:
    def step(op: str, **fields: dict) -> dict:
        return record({"op": {"const": op}, "now_ms": COUNT, **fields})

    steps = [
        step("put", id=HEX, limit=COUNT, expect=ref("decision")),
        step("drop", id=HEX, expect=COUNT),
        step("bury", id=HEX, expect=COUNT),
        step("check", limit=COUNT, expect=ref("decision")),
        step("release", at_ms=COUNT, expect=COUNT),
        step("block", for_ms=COUNT, expect=ref("decision")),
        step("reset"),
        step("clear"),
        step("forget_log"),
    ]
    case = record({**NAMED, "lease_ms": COUNT, "steps": {"type": "array", "items": {"oneOf": steps}}})
    shared = schema()["$defs"]
    decision = record(shared["decision"]["properties"], {"blocked": {"const": True}})
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "Vectors of leases with IDs",
        "description": "A case runs its steps on one key of a store, under `sliding 99991/lease_ms`. `limit` is that "
        "of a view. check and release take and return an anonymous grant. forget_log deletes the key's log, and "
        "leaves its IDs. index.json lists the files as lease_files.",
        **record({"name": TEXT, "probes": TEXT, "cases": {"type": "array", "items": case}}),
        "$defs": {"number": shared["number"], "decision": decision},
    }
