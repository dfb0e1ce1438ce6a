"""The swap store writes the keys and values of the fixture that all languages share."""

import json
from pathlib import Path
from typing import Any

import pytest
from subject import key
from swap_table import Table, limit_in

from ratelimit import Concurrency, ManualClock

FIXTURE = json.loads((Path(__file__).parents[3] / "tests/data/swap-format.json").read_text(encoding="utf-8"))


@pytest.fixture(autouse=True)
def accept_a_clock(monkeypatch: pytest.MonkeyPatch) -> None:
    """The stored values contain times. The native module takes a clock with any store; only the package rejects it."""
    for module in "_shared", "_concurrency":
        monkeypatch.setattr(f"ratelimit.{module}.require_memory", lambda _: None)


def assert_stored(table: Table, case: dict[str, Any], step: dict[str, Any]) -> None:
    # An absent value reads like an empty one.
    assert (table.values or {case["storage_key"]: "00"}) == {case["storage_key"]: step["value"]}, step
    assert ("swap" in table.calls) == (step["expires_in_ms"] is not None), step
    table.calls.clear()


@pytest.mark.parametrize("case", FIXTURE["rate_limits"], ids=lambda case: case["why"])
def test_a_rate_limit_writes_the_pinned_values(case: dict[str, Any]) -> None:
    table, clock, asked = Table(), ManualClock(), key(case["key"])
    limiter = limit_in(table.store(), case["limits"], name=case["name"], clock=clock, refusal_memory_ms=0)
    results: list[Any] = []
    for step in case["steps"]:
        clock.set(step["now_ms"])
        if step["op"] == "refund":
            results.append(limiter.refund(asked, results[step["of"]]))
        elif step["op"] == "block":
            results.append(limiter.block(asked, ms=step["for_ms"]))
        elif step["op"] == "reset":
            results.append(limiter.reset(asked))
        else:
            results.append(getattr(limiter, step["op"])(asked, step["cost"]))
        assert_stored(table, case, step)


@pytest.mark.parametrize("case", FIXTURE["reservations"], ids=lambda case: case["why"])
def test_a_reservation_writes_the_pinned_values(case: dict[str, Any]) -> None:
    table, clock = Table(), ManualClock()
    options: Any = {"name": case["name"], "lease_ms": case["lease_ms"]}
    jobs = Concurrency(case["limit"], store=table.store(), clock=clock, **options)
    for step in case["steps"]:
        clock.set(step["now_ms"])
        assert bool(getattr(jobs, step["op"])(key(case["key"]), id=step["id"])) == step["result"]
        assert_stored(table, case, step)
