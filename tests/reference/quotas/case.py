"""Builds worlds of several limiters and their views.

The words are those of case.py. A decision is said to be blocked by a last word: "D 250 blocked".
"""

import policy_text
import saved
from case import Disagreement, as_key, matches
from identity import row_key
from model import Limiter, check_all
from refusal import Refused

Says = str | int | None
NEEDS = {"sweep": "table", "len": "table", "stats": "table", "save": "save", "restore": "save", "usage": "usage"}
NEEDS["amend"] = "amend"


def whole(made: dict) -> dict:
    return {**made, "blocked": made.get("blocked", False)}


def sealed(written: str) -> bytes:
    """Returns bytes that are given in hex, with their checksum."""
    data = bytes.fromhex(written)
    return data + saved.checksum(data)


def usage_words(item: dict) -> str:
    return f"{item['used']} {item['remaining']} {item['reset_after_ms']}" + (" blocked" if item["blocked"] else "")


def agrees(expect: dict, says: Says) -> bool:
    if says is None:
        return True
    if "refusal" in expect:
        index, _, words = says.partition(": ")
        return index == str(expect["index"]) and agrees(expect["refusal"], words)
    if "decisions" in expect:
        return says == ", ".join(f"A {made['remaining']}" for made in expect["decisions"])
    if "usage" in expect:
        return says == ", ".join(map(usage_words, expect["usage"]))
    if "kind" in expect or "error" in expect:
        words = says.removesuffix(" blocked")
        return matches(expect, words) and expect.get("blocked", False) == (words != says)
    return str(says) == " ".join(map(str, expect.get("stats", expect).values()))


class World:
    """Keeps the limiters of a case, its steps, and what a store must have to replay them."""

    type = "quota"
    fault = ()

    def __init__(self, name: str, why: str) -> None:
        self.name, self.why = name, why
        self.limiters: list[dict] = []
        self.steps: list[dict] = []
        self.needs: set[str] = set()
        self.latest = 0

    def limiter(self, limits: str, **options: int) -> "Caller":
        self.limiters.append({"limits": limits, **options})
        if "max_identities" in options:
            self.needs.add("table")
        return Caller(self, Limiter(policy_text.parse(limits), **options), {"limiter": len(self.limiters) - 1})

    def record(self, step: dict, models: list[Limiter], answer, says: Says) -> int:
        """Appends a step with the answer of the models, and returns its number."""
        try:
            expect = answer()
        except Refused as refused:
            expect = {"error": refused.as_data()}
        if "now_ms" in step and expect.get("error", {}).get("field") != "now_ms":
            if step["now_ms"] < self.latest:
                self.needs.add("old_time")
            if any(step["now_ms"] < model.sweep_time for model in models):
                self.needs.add("table")
            self.latest = step["now_ms"]
        if any(model.bucket_views() for model in models):
            self.needs.add("bucket_views")
        if step["op"] in NEEDS:
            self.needs.add(NEEDS[step["op"]])
        self.steps.append({**step, "expect": expect})
        if not agrees(expect, says):
            raise Disagreement(f"{self.name}, step {len(self.steps) - 1}: {says!r} is said of {self.steps[-1]}")
        return len(self.steps) - 1

    def check_all(self, now_ms: int, parts: list[tuple["Caller", str, int]], says: Says = None) -> None:
        """The words are "A 4, A 0", or the index and the refusal: "1: D 250"."""

        def answer() -> dict:
            got = check_all([(caller.model, as_key(key), cost) for caller, key, cost in parts], now_ms)
            if "refusal" in got:
                return {**got, "refusal": whole(got["refusal"])}
            return {"decisions": [whole(made) for made in got["decisions"]]}

        written = [{**caller.target, "key": as_key(key), "cost": cost} for caller, key, cost in parts]
        models = [caller.model for caller, _, _ in parts]
        self.record({"op": "check_all", "parts": written, "now_ms": now_ms}, models, answer, says)

    def as_data(self) -> dict:
        named = {"type": self.type, "name": self.name, "why": self.why}
        return {**named, "needs": sorted(self.needs), "limiters": self.limiters, "steps": self.steps}


class Caller:
    """Makes the steps of one limiter or view."""

    def __init__(self, world: World, model: Limiter, target: dict) -> None:
        self.world, self.model, self.target = world, model, target

    def view(self, limits: str) -> "Caller":
        return Caller(self.world, self.model.with_limits(policy_text.parse(limits)), {**self.target, "view": limits})

    def refuses_view(self, limits: str, says: str) -> None:
        self._record("with_limits", {"view": limits}, lambda: self.view(limits).target, says)

    def _record(self, op: str, arguments: dict, answer, says: Says) -> int:
        return self.world.record({"op": op, **self.target, **arguments}, [self.model], answer, says)

    def _decide(self, op: str, key: str, now_ms: int, says: Says, **amount: int) -> int:
        arguments = {"key": as_key(key), **amount, "now_ms": now_ms}
        return self._record(op, arguments, lambda: whole(getattr(self.model, op)(**arguments)), says)

    def check(self, now_ms: int, cost: int, says: Says = None, key: str = "a") -> int:
        return self._decide("check", key, now_ms, says, cost=cost)

    def peek(self, now_ms: int, cost: int, says: Says = None, key: str = "a") -> int:
        return self._decide("peek", key, now_ms, says, cost=cost)

    def charge(self, now_ms: int, cost: int, says: Says = None, key: str = "a") -> int:
        return self._decide("charge", key, now_ms, says, cost=cost)

    def amend(self, now_ms: int, permits: int, at_ms: int, says: Says = None, key: str = "a", age_ms: int = 0) -> int:
        return self._decide("amend", key, now_ms, says, permits=permits, at_ms=at_ms, age_ms=age_ms)

    def block(self, now_ms: int, ms: int, says: Says = None, key: str = "a") -> int:
        return self._decide("block", key, now_ms, says, ms=ms)

    def settle(self, now_ms: int, of: int, cost: int, says: Says = None, key: str = "a") -> None:
        given, call = self.world.steps[of]["expect"], {"key": as_key(key), "cost": cost, "now_ms": now_ms}
        self._record("settle", {"of": of, **call}, lambda: {"change": self.model.settle(given=given, **call)}, says)

    def refund(self, now_ms: int, of: int, says: Says = None, key: str = "a") -> None:
        given, call = self.world.steps[of]["expect"], {"key": as_key(key), "now_ms": now_ms}
        self._record("refund", {"of": of, **call}, lambda: {"refunded": self.model.refund(given=given, **call)}, says)

    def remaining(self, now_ms: int, says: Says = None, key: str = "a") -> None:
        call = {"key": as_key(key), "now_ms": now_ms}
        self._record("remaining", call, lambda: {"remaining": self.model.remaining(**call)}, says)

    def usage(self, now_ms: int, says: Says = None, key: str = "a") -> None:
        """The words are used, remaining and reset of each policy: "10 90 60000, 25 0 500"."""
        call = {"key": as_key(key), "now_ms": now_ms}
        self._record("usage", call, lambda: {"usage": self.model.usage(**call)}, says)

    def is_live(self, key: str) -> bool:
        """Tells whether the key has a row that no store can have removed."""
        row = self.model.rows.get(row_key(as_key(key)))
        return row is not None and self.model.ends_at(row) > self.world.latest

    def reset(self, says: Says = None, key: str = "a") -> None:
        if not self.is_live(key):
            self.world.needs.add("table")
        self._record("reset", {"key": as_key(key)}, lambda: {"had_row": self.model.reset(as_key(key))}, says)

    def sweep(self, now_ms: int, says: Says = None) -> None:
        self._record("sweep", {"now_ms": now_ms}, lambda: {"removed": self.model.sweep(now_ms)}, says)

    def len(self, says: Says = None) -> None:
        self._record("len", {}, lambda: {"len": self.model.len()}, says)

    def stats(self, says: Says = None) -> None:
        self._record("stats", {}, lambda: {"stats": self.model.stats()}, says)

    def save(self, says: str | None = None) -> None:
        """The words are the bytes in hex without the checksum. For one key at most: several have no order."""
        self._record("save", {}, lambda: {"bytes": self.model.save().hex()}, says and sealed(says).hex())

    def restore(self, now_ms: int, data: bytes, says: Says = None) -> None:
        self._record("restore", {"bytes": data.hex(), "now_ms": now_ms}, lambda: self.model.restore(data, now_ms), says)


def start(name: str, why: str, limits: str, **options: int) -> tuple[World, Caller]:
    """Returns a new world and its first limiter."""
    world = World(name, why)
    return world, world.limiter(limits, **options)
