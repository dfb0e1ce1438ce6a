"""The recipes for plans and for parallel tests do what their guides say. The code is read from the pages."""

import re
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from conftest import Redis
from freezegun import freeze_time
from interpreter import said

from ratelimit.testing import ManualClock, use_clock

GUIDES = Path(__file__).parents[3] / "docs/guides"
FENCE = re.compile(r"^```python\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def code_of(page: str, heading: str) -> str:
    section = (GUIDES / page).read_text("utf-8").split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return "\n".join(FENCE.findall(section))


def plans_recipe(heading: str) -> dict[str, Any]:
    """Runs a section on `memory://`, where a test can set the clock, and returns the names that it defines."""
    names: dict[str, Any] = {"REDIS": "memory://"}
    exec("import ratelimit\n" + code_of("plans.md", heading), names)
    return names


@pytest.mark.parametrize(
    ("time_zone", "midnight_utc", "hours"),
    [
        ("Europe/Berlin", "2027-10-30 22:00", 25),
        ("Europe/Berlin", "2027-03-27 23:00", 23),
        ("Australia/Adelaide", "2027-04-03 13:30", 25),
    ],
)
def test_a_daily_quota_lasts_until_local_midnight(time_zone: str, midnight_utc: str, hours: int) -> None:
    with freeze_time(midnight_utc) as frozen, use_clock():
        may_export = plans_recipe("Reset a quota at local midnight")["may_export"]

        def exports() -> int:
            return sum(may_export("ada", time_zone) for _ in range(11))

        assert exports() == 10
        frozen.tick(timedelta(hours=hours, seconds=-1))
        assert exports() == 0
        frozen.tick(1)
        assert exports() == 10


def test_the_rate_of_a_bucket_follows_the_plan() -> None:
    may_call, clock = plans_recipe("Give each plan its own bucket rate")["may_call"], ManualClock()

    def calls(customer: str, plan: str, count: int = 601) -> int:
        return sum(may_call(customer, plan) for _ in range(count))

    with use_clock(clock):
        assert (calls("ada", "free"), calls("bob", "paid")) == (60, 600)
        clock.advance(1000)
        assert (calls("ada", "free"), calls("bob", "paid")) == (1, 10)
        assert (calls("eve", "free", 30), calls("eve", "paid")) == (30, 300)


def test_parallel_workers_count_and_reset_separately(redis: Redis) -> None:
    def allowed(worker: str, first_step: str = "") -> int:
        lines = [
            "import os",
            "from ratelimit.testing import clear_limits",
            f"os.environ.update(TEST_REDIS_URL={redis.url!r}, PYTEST_XDIST_WORKER={worker!r})",
            code_of("tests.md", "Run tests in parallel"),
            first_step,
            "print(sum(signups.limiter.allow('127.0.0.1') for _ in range(3)))",
        ]
        return int(said("\n".join(lines)))

    assert (allowed("gw0"), allowed("gw1")) == (2, 2)
    assert (allowed("gw1", "clear_limits()"), allowed("gw0")) == (2, 0)
