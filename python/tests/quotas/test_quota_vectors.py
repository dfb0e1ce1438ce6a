"""The vectors of views, charges, blocks and check_all hold from Python."""

import json
from typing import Any

import pytest
from subject import failure, key, plain
from world import VECTORS, World

from ratelimit import Decision, Limiter, ManualClock, check_all

CASES = {
    f"{listed['name']}/{case['name']}": case
    for listed in json.loads((VECTORS / "index.json").read_text(encoding="utf-8"))["quota_files"]
    for case in json.loads((VECTORS / listed["file"]).read_text(encoding="utf-8"))["cases"]
}


def whole(decision: Decision) -> dict[str, Any]:
    return plain(decision) | {"blocked": decision.blocked}


class Quotas(World):
    """A world of several limiters and their views."""

    def __init__(self, case: dict[str, Any], way: str) -> None:
        self.way, self.clock, self.steps, self.made = way, ManualClock(), case["steps"], []
        self.limiters = [
            Limiter(given.pop("limits"), clock=self.clock, **given) for given in map(dict, case["limiters"])
        ]

    def chosen(self, step: dict[str, Any]) -> Limiter:
        limiter = self.limiters[step.get("limiter", 0)]
        return limiter.with_limits(step["view"]) if "view" in step else limiter

    def answer(self, step: dict[str, Any]) -> tuple[Decision | None, Any]:
        try:
            self.limiter = self.chosen(step)
        except ValueError as raised:
            return None, {"error": failure(raised)}
        decision, got = super().answer(step)
        return decision, got if decision is None else whole(decision)

    def charge(self, step: dict[str, Any]) -> Decision:
        return self.limiter.charge_at(key(step["key"]), step["now_ms"], step["cost"])

    def block(self, step: dict[str, Any]) -> Decision:
        return self.limiter.block_at(key(step["key"]), step["now_ms"], ms=step["ms"])

    def settle(self, step: dict[str, Any]) -> Any:
        held = self.made[step["of"]]
        assert held is not None
        return {"change": self.limiter.settle_at(key(step["key"]), held, step["now_ms"], step["cost"])}

    def usage(self, step: dict[str, Any]) -> Any:
        return {"usage": [item._asdict() for item in self.limiter.usage_at(key(step["key"]), step["now_ms"])]}

    def check_all(self, step: dict[str, Any]) -> Any:
        self.clock.set(step["now_ms"])
        got = check_all(*((self.chosen(part), key(part["key"]), part["cost"]) for part in step["parts"]))
        if got.refusal is None:
            return {"decisions": list(map(whole, got.decisions))}
        return {"index": got.index, "refusal": whole(got.refusal)}


@pytest.mark.parametrize("way", ["check", "batch of one"])
@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_a_case_gives_the_expected_answers(case: dict[str, Any], way: str) -> None:
    assert Quotas(case, way).run() == len(case["steps"]), case["why"]
