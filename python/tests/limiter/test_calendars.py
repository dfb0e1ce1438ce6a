"""Calendar and stepped policies, as Python shows them."""

import json
import pickle
from typing import Any

import pytest
from subject import failure
from world import VECTORS

from ratelimit import Limiter, Policy, shared

CASES = {
    case["name"]: case
    for listed in json.loads((VECTORS / "index.json").read_text(encoding="utf-8"))["string_files"]
    for case in json.loads((VECTORS / listed["file"]).read_text(encoding="utf-8"))["cases"]
}


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_a_policy_string_gives_the_expected_windows(case: dict[str, Any]) -> None:
    expect = case["expect"]
    if "error" in expect:
        with pytest.raises(ValueError, match=r"at offset") as raised:
            Limiter(case["text"])
        assert failure(raised.value) == expect["error"]
        assert expect.get("advice", "") in str(raised.value)
        return
    policies = Limiter(case["text"]).policies
    assert "; ".join(map(str, policies)) == expect["canonical"]
    assert [policy.window_ms for policy in policies] == [window["window_ms"] for window in expect["windows"]]
    assert Limiter(pickle.loads(pickle.dumps(policies))).policies == policies


def test_a_policy_names_its_period_or_step() -> None:
    limiter = Limiter("1/month from day 15 in UTC+9; sliding 1/day by hour; 1/day in UTC; bucket 1/week")
    assert [(policy.period, policy.step) for policy in limiter.policies] == [
        ("month from day 15 in UTC+09:00", None),
        (None, "hour"),
        (None, None),
        (None, None),
    ]
    assert Policy("1/month") != Policy("1/31d")


@pytest.mark.parametrize(
    ("make", "code"),
    [(Policy.fixed_window, 2**48 + 3 * 2**24 + 48), (Policy.sliding_window, 2**49 + 2 * 2**40 + 86_400_000)],
)
def test_a_window_code_is_not_a_duration(make: Any, code: int) -> None:
    with pytest.raises(ValueError, match=f"window_ms is {code}, must be from 1 to"):
        Limiter(make(5, window_ms=code))


def test_a_function_store_counts_a_calendar_window() -> None:
    calls: list[tuple[int, int]] = []

    def increment(_key: str, window: int, expires_at_ms: int) -> int:
        calls.append((window, expires_at_ms))
        return len(calls)

    decision = shared("5/year", name="calendar", store=increment).check("ada")
    [(start_hours, expires_at_ms)] = calls
    end_ms = decision.at_ms + decision.reset_after_ms
    assert (end_ms - start_hours * 3_600_000) / 86_400_000 in (365, 366)
    assert expires_at_ms >= end_ms
