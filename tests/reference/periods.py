"""Finds the boundaries of calendar windows with `datetime`, so that the model has no date arithmetic of its own."""

import calendar
from datetime import datetime, timedelta, timezone
from typing import NamedTuple

MILLISECOND = timedelta(milliseconds=1)
DAY = timedelta(days=1)
EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
# Dates and weekdays repeat after 400 years. Valid times go far beyond 9999, the last year of `datetime`.
CYCLE_MS = (EPOCH.replace(year=2370) - EPOCH) // MILLISECOND
LONGEST_DAYS = {"day": 1, "week": 7, "month": 31, "year": 366}
WEEKDAYS = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
OFFSETS_MINUTES = range(-12 * 60, 14 * 60 + 1, 15)


class Calendar(NamedTuple):
    """The periods of a calendar window. `start` counts from 0, which is Monday or day 1."""

    unit: str
    start: int = 0
    offset_minutes: int = 0

    def starts_on(self, day: datetime) -> bool:
        if self.unit == "week":
            return day.weekday() == self.start
        if self.unit == "month":
            return day.day == min(self.start + 1, calendar.monthrange(day.year, day.month)[1])
        return self.unit == "day" or (day.month, day.day) == (1, 1)

    def end(self, time_ms: int) -> int:
        """Returns the first boundary after a time."""
        cycles, rest_ms = divmod(time_ms, CYCLE_MS)
        local = (EPOCH + rest_ms * MILLISECOND).astimezone(timezone(timedelta(minutes=self.offset_minutes)))
        day = local.replace(hour=0, minute=0, second=0, microsecond=0) + DAY
        while not self.starts_on(day):
            day += DAY
        return cycles * CYCLE_MS + (day - EPOCH) // MILLISECOND


def utc_ms(text: str) -> int:
    """Converts a time in UTC, such as "2027-01-31 23:00", to milliseconds since 1970."""
    return (datetime.fromisoformat(text).replace(tzinfo=timezone.utc) - EPOCH) // MILLISECOND
