"""Calls wait as the vectors say."""

import asyncio
import json
from typing import Any

import pytest
from subject import failure, key, plain, policy
from world import VECTORS

import ratelimit

FILES = json.loads((VECTORS / "index.json").read_text(encoding="utf-8"))["waiting_files"]
CASES = {
    f"{listed['name']}/{case['name']}": case
    for listed in FILES
    for case in json.loads((VECTORS / listed["file"]).read_text(encoding="utf-8"))["cases"]
}


class World:
    """A limiter with tasks that wait for it."""

    def __init__(self, case: dict[str, Any]) -> None:
        self.clock = ratelimit.ManualClock()
        options = {name: case[name] for name in ("max_identities", "max_waiters") if name in case}
        self.limiter = ratelimit.Limiter(map(policy, case["policies"]), clock=self.clock, **options)
        self.tasks: dict[int, asyncio.Task[None]] = {}
        self.answers: list[dict[str, Any]] = []

    async def wait(self, step: dict[str, Any]) -> None:
        timeout = None if step["timeout_ms"] is None else step["timeout_ms"] / 1000
        try:
            decision = await self.limiter.aconsume(key(step["key"]), step["cost"], timeout=timeout)
            answer = {"decision": plain(decision), "timed_out": decision.timed_out}
        except (RuntimeError, ValueError) as raised:
            answer = {"error": failure(raised)}
        self.answers.append({"waiter": step["waiter"], **answer})

    def run(self, step: dict[str, Any]) -> Any:
        """Runs a step; returns its result in the form of the vectors."""
        limiter, asked = self.limiter, key(step["key"]) if "key" in step else ""
        match step["op"]:
            case "start":
                self.tasks[step["waiter"]] = asyncio.ensure_future(self.wait(step))
            case "cancel":
                self.tasks[step["waiter"]].cancel()
            case "advance":
                self.clock.advance(step["ms"])
            case "check":
                return plain(limiter.check(asked, step["cost"]))
            case "refund":
                return {"refunded": limiter.refund(asked, ratelimit.Decision(**step["decision"]))}
            case "reset":
                return {"had_row": limiter.reset(asked)}
            case "sweep":
                return {"removed": limiter.sweep()}
            case "stats":
                return {"stats": limiter.stats()._asdict()}
            case name:
                getattr(limiter, name)()
        return None


@pytest.mark.parametrize("name", CASES)
def test_tasks_get_the_answers_of_the_vectors(name: str) -> None:
    async def run() -> None:
        world = World(CASES[name])
        for number, step in enumerate(CASES[name]["steps"]):
            world.answers.clear()
            assert world.run(step) == step.get("expect"), f"step {number}: {step}"
            # Each task can wake the next one.
            for _ in range(3 * len(world.tasks) + 3):
                await asyncio.sleep(0)
            assert world.answers == step["answers"], f"step {number}: {step}"
        for task in world.tasks.values():
            task.cancel()

    asyncio.run(run())


def test_there_are_cases() -> None:
    assert len(CASES) > 40
