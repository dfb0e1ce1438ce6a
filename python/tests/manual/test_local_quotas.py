"""The quotas of examples/plans that reset at a customer's local midnight: each day, and on their billing day."""

import calendar
import socket
from collections.abc import Iterator
from datetime import date, datetime, tzinfo
from itertools import pairwise
from typing import Any
from unittest import mock
from zoneinfo import ZoneInfo

import manual
import pytest

import ratelimit
from ratelimit.testing import ManualClock, use_clock

MINUTE_MS = 60_000
HOUR_MS = 60 * MINUTE_MS
# How far each zone's clocks go back. Santiago and Havana change them at midnight, and Nuuk an hour before.
SHIFT_MS = {
    "America/Los_Angeles": HOUR_MS,
    "America/Santiago": HOUR_MS,
    "America/Havana": HOUR_MS,
    "America/Nuuk": HOUR_MS,
    "Europe/Berlin": HOUR_MS,
    "Australia/Sydney": HOUR_MS,
    "Australia/Lord_Howe": 30 * MINUTE_MS,
    "Asia/Kathmandu": 0,
    "Pacific/Kiritimati": 0,
}
# The days that a month can lack, and those on which these zones change their clocks in 2027.
BILLING_DAYS = [1, 3, 4, 5, 7, 14, 28, 29, 30, 31]


@pytest.fixture
def clock() -> Iterator[ManualClock]:
    clock = ManualClock()
    with use_clock(clock):
        yield clock


def example(name: str, clock: ManualClock) -> dict[str, Any]:
    """Runs an example on `memory://` with the clock's time, and returns the names that it defines."""

    class Datetime(datetime):
        @classmethod
        def now(cls, tz: tzinfo | None = None) -> Any:
            return datetime.fromtimestamp(clock.now_ms / 1000, tz)

    names: dict[str, Any] = {}
    with mock.patch.dict("os.environ", REDIS_URL="memory://"):
        exec((manual.ROOT / "examples/plans" / name).read_text("utf-8"), names)
    names["datetime"] = Datetime
    return names


def start_ms(day: date, time_zone: str) -> int:
    """Finds the first instant of a local date by search, so that it shares no arithmetic with the examples."""
    utc_s = calendar.timegm(day.timetuple())
    candidates = range(utc_s - 15 * 3600, utc_s + 15 * 3600, 900)
    return 1000 * next(at for at in candidates if datetime.fromtimestamp(at, ZoneInfo(time_zone)).date() == day)


def billing_dates(billing_day: int) -> list[date]:
    """Returns the bounds of the periods from January 2027 to March 2028, which include a leap day."""
    months = [(2027 + index // 12, index % 12 + 1) for index in range(15)]
    return [date(year, month, min(billing_day, calendar.monthrange(year, month)[1])) for year, month in months]


@pytest.mark.parametrize("time_zone", SHIFT_MS)
def test_a_billing_period_has_exact_waits_and_forgets_only_once_a_year(time_zone: str) -> None:
    for billing_day in BILLING_DAYS:
        clock = ManualClock()
        quota_of = example("billing_day.py", clock)["quota_of"]

        def check_at(now_ms: int) -> ratelimit.Decision:
            clock.set(now_ms)  # noqa: B023
            return quota_of(1, billing_day, time_zone).check("acme")  # noqa: B023

        forgotten = []
        with use_clock(clock):
            for start, end in pairwise(start_ms(day, time_zone) for day in billing_dates(billing_day)):
                assert check_at(start).allowed
                counted_from = start
                if (wait_ms := check_at(start).retry_after_ms) != end - start:
                    counted_from += wait_ms
                    forgotten.append((wait_ms, (end - start) % (24 * HOUR_MS)))
                    assert not check_at(counted_from - 1).allowed
                    assert check_at(counted_from).allowed
                for now_ms in [*range(counted_from, end, 97 * HOUR_MS), end - 1]:
                    assert check_at(now_ms).retry_after_ms == end - now_ms, (billing_day, now_ms)
        # It forgets as much as the clocks go back, in the period that is longer by that much.
        shift_ms = SHIFT_MS[time_zone]
        assert forgotten == ([(shift_ms, shift_ms)] if shift_ms else []), billing_day


def test_a_changed_plan_keeps_the_usage_of_its_billing_period(clock: ManualClock) -> None:
    clock.set(start_ms(date(2027, 3, 20), "UTC"))
    quota_of = example("billing_day.py", clock)["quota_of"]
    assert quota_of(3, 15, "Europe/Berlin").check("acme", cost=3).allowed
    assert quota_of(5, 15, "Europe/Berlin").remaining("acme") == 2
    assert quota_of(5, 16, "Europe/Berlin").remaining("acme") == 5


@pytest.mark.parametrize(
    ("time_zone", "day", "hours"),
    [
        ("Europe/Berlin", date(2027, 10, 31), 25),
        ("Europe/Berlin", date(2027, 3, 28), 23),
        ("Australia/Adelaide", date(2027, 4, 4), 25),
        ("America/Santiago", date(2027, 9, 4), 24),  # The next midnight is skipped.
    ],
)
def test_a_daily_quota_lasts_until_local_midnight(clock: ManualClock, time_zone: str, day: date, hours: int) -> None:
    check_export = example("local_midnight.py", clock)["check_export"]

    def exports() -> int:
        return sum(check_export("ada", time_zone).allowed for _ in range(11))

    clock.set(start_ms(day, time_zone))
    midnight_ms = clock.now_ms + hours * HOUR_MS
    assert exports() == 10
    for now_ms in [*range(clock.now_ms, midnight_ms, HOUR_MS), midnight_ms - 1000]:
        clock.set(now_ms)
        denial = check_export("ada", time_zone)
        assert not denial
        assert denial.retry_after_ms == denial.reset_after_ms == midnight_ms - now_ms
    clock.set(midnight_ms)
    assert exports() == 10


def test_a_daily_quota_that_fails_closed_does_not_wait_for_midnight() -> None:
    names = example("local_midnight.py", ManualClock())
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        down = f"redis://127.0.0.1:{held.getsockname()[1]}"
        names["exports"] = ratelimit.shared(names["exports"].policies, name="down", store=down, on_store_error="deny")
        assert names["check_export"]("ada", "UTC").retry_after_ms == 1000
