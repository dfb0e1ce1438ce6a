from collections.abc import Iterator

from periods import WEEKDAYS
from string_case import PolicyString

NAME = "calendars-and-steps"
PROBES = "Policy strings with calendars and steps: canonical strings, window codes, and errors with their advice."


def cases() -> Iterator[PolicyString]:
    yield from calendars()
    yield from steps()
    yield from wrong_calendars()
    yield from wrong_steps()


def each(name: str, why: str, canonical: str, *texts: str) -> Iterator[PolicyString]:
    for index, text in enumerate(texts, 1):
        yield PolicyString(f"{name}-{index}", why, text, canonical)


def syntax(name: str, why: str, advice: str | None, *texts: str) -> Iterator[PolicyString]:
    """Each string has a "^" at the position of its error."""
    for index, text in enumerate(texts, 1):
        yield PolicyString(f"{name}-{index}", why, text.replace("^", ""), f"6 policies {text.index('^')}", advice)


def calendars() -> Iterator[PolicyString]:
    why = "The canonical string omits the defaults: UTC, Monday and day 1."
    yield from each("week", why, "fixed 5/week", "5/week", "5/weeks", "5/1 week from Monday in UTC")
    yield from each("month", why, "fixed 5/month", "5 per MONTH", "fixed 5/1months", "5/month from day 1 in utc+0")
    yield from each("year", why, "fixed 5/year", "5/year", "5/years in UTC-00:00")
    yield from each("day", "A day in UTC is the plain day.", "fixed 5/day", "5/day in UTC", "5/d in UTC+00:00")
    why = "A week can start on any weekday."
    for day in WEEKDAYS[1:]:
        yield from each(day, why, f"fixed 5/week from {day}", f"5/week FROM {day.title()}")
    why = "A month can start on day 1 to 31."
    yield from each("day-2", why, "fixed 5/month from day 2", "5/month from day 2", "5/month from day002")
    yield from each("day-31", why, "fixed 5/month from day 31", "5/month from day 31")
    why = "An offset is written back with two digits each for hours and minutes."
    yield from each("hours", why, "fixed 5/day in UTC+09:00", "5/day in UTC+9", "5/1d in utc+09", "5/d in UTC+9:00")
    yield from each("half", why, "fixed 5/day in UTC+05:30", "5/day in UTC+05:30", "5/days\tin\nUTC+5:30 ")
    yield from each("just-west", why, "fixed 5/year in UTC-00:15", "5/year in UTC-0:15")
    yield from each("west", why, "fixed 5/week from sunday in UTC-12:00", "5/week from sunday in UTC-12")
    yield from each("east", why, "fixed 0/month from day 31 in UTC+14:00", "0/month from day 31 in UTC+14:00")
    why = "After sliding or bucket, a week is 7 days. A fixed window of 7d is no calendar week."
    yield from each("sliding-week", why, "sliding 5/7d", "sliding 5/week")
    yield from each("sliding-weeks", why, "sliding 5/14d", "sliding 5/2 weeks")
    yield from each("bucket-week", why, "bucket 9 + 5/7d", "bucket 9 + 5/week")
    yield from each("seven-days", why, "fixed 5/7d", "5/7d")
    canonical = "fixed 100/minute; fixed 500/day in UTC-03:30; fixed 10000/month; sliding 9/hour by minute"
    text = "100/minute;500/day in UTC-3:30;10000/month;sliding 9/h by minute"
    yield from each("stack", "Calendars and steps can be parts of a stack.", canonical, text, text.replace(";", ","))


def steps() -> Iterator[PolicyString]:
    why = "A step is a second, minute, hour or day, in any spelling of that unit."
    texts = ("sliding 1000000/day by minute", "SLIDING 1000000 per 24h BY Minutes", "sliding 1000000/d by m")
    yield from each("by-minute", why, texts[0], *texts)
    yield from each("by-second", why, "sliding 5/2s by second", "sliding 5/2000ms by sec")
    yield from each("by-hour", why, "sliding 5/7d by hour", "sliding 5/week by hour")
    yield from each("by-day", why, "sliding 4294967295/366d by day", "sliding 4294967295/366d by day")
    why = "The bound of 100,000 applies to the smaller of the limit and the number of steps plus one."
    for name, text in (("most-steps", "100001/99999s"), ("highest-limit", "100000/366d")):
        yield from each(name, why, f"sliding {text} by second", f"sliding {text} by second")
    yield PolicyString("too-many-steps", why, "sliding 100001/100000s by second", "4 limit 8")
    yield PolicyString("larger-step", why, "sliding 100001/100020s by second", "4 limit 8", "by minute")
    yield PolicyString("no-step", "The error advises a step.", "sliding 115200/day", "4 limit 8", "by minute")


def wrong_calendars() -> Iterator[PolicyString]:
    why, advice = "Zone names are not supported: their rules change.", "write an offset such as UTC+01:00"
    zones = ("Europe/Berlin", "CET", "GMT+1", "Z", "+01:00", "Etc/UTC", "")
    yield from syntax("zone-name", why, advice, *(f"5/day in ^{zone}" for zone in zones), "5/month in^; 5/s")
    why = "An offset runs to the next blank or separator, and any error in it is at its start."
    wrong = ("+14:15", "-12:15", "+15", "+5:20", "+5:60", "+5:3", "+0530", "+005", "+5.5", "+", "+5:", "5", "+ 5", "x")
    advice = "UTC-12:00 to UTC+14:00 in quarter hours"
    yield from syntax("offset", why, advice, *(f"5/day in ^UTC{offset}" for offset in wrong))
    why = "A calendar window is one period long."
    yield from syntax("weeks", why, "for 2 weeks write 14d", "5/2 ^weeks", "5/0^week")
    yield from syntax("months", why, "for 2 months write 60d", "5/2 ^months", "fixed 5/12^month from day 3")
    yield from syntax("years", why, "one calendar year", "5/2 ^years")
    why = "Only a fixed window follows the calendar."
    yield from syntax("sliding-month", why, "write 30d", "sliding 5/^month", "bucket 5/^month", "sliding 5/2 ^months")
    yield from syntax("sliding-year", why, "write 365d", "sliding 5/^year by day", "bucket 9 + 5/^year")
    days = ("day ^32", "day ^0", "day ^" + "9" * 30, "day^", "day ^-1", "^15", "^monday", "^")
    why = "A month starts on a day from 1 to 31."
    yield from syntax("start-day", why, "day 1 to day 31", *(f"5/month from {day}" for day in days))
    why = "A week starts on a weekday, written in full."
    yield from syntax("weekday", why, "monday to sunday", *(f"5/week from ^{day}" for day in ("mon", "day 1", "")))
    texts = ("5/day", "5/year", "5/7d", "5/hour", "sliding 5/week", "bucket 5/week", "5/month in UTC")
    why, advice = "Only a calendar week or month has a start.", "'from' goes right after a fixed window's week or month"
    yield from syntax("from", why, advice, *(f"{text} ^from day 2" for text in texts))
    texts = ("5/hour", "5/24h", "5/2d", "sliding 5/day", "bucket 5/week", "sliding 5/day by hour", "5/day in UTC")
    why, advice = "Only a calendar has an offset.", "'in' goes once after a fixed window's day, week, month or year"
    yield from syntax("in", why, advice, *(f"{text} ^in UTC" for text in texts))
    why = "Nothing else may follow, and syntax is checked before any range."
    yield from syntax("rest", why, None, "5/day in UTC ^+9", "5/month from day 1^st", "4294967296/month; 5/2 ^years")
    yield PolicyString("limit", "A calendar's limit has the usual range.", "1/s; 4294967296/month", "1 limit 5")
    why = "A window code cannot be written as a duration."
    yield PolicyString("calendar-code", why, f"5/{2**48 + 3 * 2**24 + 48}ms", "1 window_ms 2")
    yield PolicyString("step-code", why, f"sliding 5/{2**49 + 2**40 + 2000}ms", "1 window_ms 10")


def wrong_steps() -> Iterator[PolicyString]:
    texts = ("5/day", "fixed 5/month", "bucket 5/day", "sliding 5/day by hour")
    why, advice = "Only a sliding window has a step.", "'by' goes once after a sliding window"
    yield from syntax("by", why, advice, *(f"{text} ^by minute" for text in texts))
    why, advice = "A step is one of four units, without a number.", "second, minute, hour or day"
    yield from syntax("step", why, advice, *(f"sliding 5/14d by ^{step}" for step in ("ms", "week", "5m", "1m", "")))
    why, advice = "The window must be two or more whole steps.", "two or more whole steps"
    texts = ("minute by ^minute", "minute by ^hour", "150s by ^minute", "2001ms by ^second")
    yield from syntax("whole-steps", why, advice, *(f"sliding 5/{text}" for text in texts))
    why = "A window out of range is reported as that, whatever its step."
    for index, window in enumerate(("0s", "367d", "53 weeks", "31622400001ms", "9" * 30 + "d"), 1):
        yield PolicyString(f"window-{index}", why, f"sliding 5/{window} by day", "1 window_ms 10")
