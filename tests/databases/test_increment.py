"""The example of an increment function, on a real SQLite file."""

import runpy
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
import ratelimit

EXAMPLE = Path(__file__).parents[2] / "examples/own-database/increment_store.py"


@pytest.fixture
def example(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    monkeypatch.setenv("RATELIMIT_SQLITE", str(tmp_path / "limits.db"))
    return runpy.run_path(str(EXAMPLE))


def test_threads_share_an_exact_limit(example: dict[str, Any]) -> None:
    example["create_table"]()
    visits = ratelimit.shared("10/year", name="visits", store=example["increment"], deadline_ms=120_000)
    with ThreadPoolExecutor(4) as pool:
        assert sum(pool.map(visits.allow, ["ada"] * 16)) == 10
    assert visits.check("Ada").remaining == 9


def test_a_new_window_starts_at_zero_and_a_late_call_counts_in_it(example: dict[str, Any]) -> None:
    example["create_table"]()
    assert [example["increment"]("visits:ada", window, 0) for window in (7, 7, 8, 7, 8)] == [1, 2, 1, 2, 3]


def test_the_limiter_uses_its_fallback_while_the_function_fails(example: dict[str, Any]) -> None:
    decision = example["visits"].check("ada")  # The table does not exist.
    assert (decision.decided_by, decision.remaining) == ("local", 99)
