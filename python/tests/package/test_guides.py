"""The recipes for plans, pacing and parallel tests do what their guides say. The code is read from the pages."""

import asyncio
import re
from datetime import timedelta
from pathlib import Path
from typing import Any
from unittest import mock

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


def recipe(page: str, heading: str) -> dict[str, Any]:
    """Runs a section on `memory://`, where a test can set the clock, and returns the names that it defines."""
    names: dict[str, Any] = {"__name__": "page", "REDIS": "memory://"}
    exec("import ratelimit\n" + code_of(page, heading), names)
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
        may_export = recipe("plans.md", "Reset a quota at local midnight")["may_export"]

        def exports() -> int:
            return sum(may_export("ada", time_zone) for _ in range(11))

        assert exports() == 10
        frozen.tick(timedelta(hours=hours, seconds=-1))
        assert exports() == 0
        frozen.tick(1)
        assert exports() == 10


def test_the_rate_of_a_bucket_follows_the_plan() -> None:
    may_call, clock = recipe("plans.md", "Give each plan its own bucket rate")["may_call"], ManualClock()

    def calls(customer: str, plan: str, count: int = 601) -> int:
        return sum(may_call(customer, plan) for _ in range(count))

    with use_clock(clock):
        assert (calls("ada", "free"), calls("bob", "paid")) == (60, 600)
        clock.advance(1000)
        assert (calls("ada", "free"), calls("bob", "paid")) == (1, 10)
        assert (calls("eve", "free", 30), calls("eve", "paid")) == (30, 300)


def test_jobs_keep_their_distance_after_a_stall() -> None:
    clock, recovered = ManualClock(0), asyncio.Event()
    started_ms: list[int] = []

    async def job() -> None:
        started_ms.append(clock.now_ms)
        await recovered.wait()

    async def run_jobs() -> None:
        schedule = recipe("pacing.md", "Limit the rate and the calls in flight")["schedule"]
        jobs = asyncio.gather(*(schedule(job) for _ in range(8)))
        while clock.now_ms < 4000:
            if clock.now_ms == 3000:
                recovered.set()
            for _ in range(20):
                await asyncio.sleep(0)
            clock.advance(100)
        assert started_ms == [0, 200, 400, 600, 800, 3000, 3200, 3400]
        await jobs

    with use_clock(clock):
        asyncio.run(run_jobs())


@pytest.mark.slow  # Only requirements-all.txt has Celery.
def test_celery_retries_a_task_until_it_gets_a_permit() -> None:
    clock = ManualClock()
    with use_clock(clock):
        names = recipe("pacing.md", "One rate for all Celery workers")
        send_mail, mails = names["send_mail"], names["mails"]
        mails.block("provider", ms=5 * 60_000)
        # Five retries are more than Celery allows by default.
        with mock.patch.object(send_mail, "on_retry", side_effect=lambda *_: clock.advance(60_000)) as on_retry:
            assert send_mail.apply(["ada"]).get() == "sent to ada"
        assert on_retry.call_count == 5
        assert mails.peek("provider").retry_after_ms == 100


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
