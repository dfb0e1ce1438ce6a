"""Reads from a response how long its client should pause. Headers are pairs of bytes, times are Unix milliseconds."""

import datetime
import math
import re
from fractions import Fraction

from over_http.accept import ascii_lower

LONGEST_MS = 366 * 86_400_000
NUMBER = r"[0-9]+(?:\.[0-9]+)?"
UNITS_MS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000}
TERM = rf"({NUMBER})(ms|s|m|h)"
MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]
DAY, YEAR, MONTH = "(?P<day>[0-9]{1,2})", "(?P<year>[0-9]{4}|[0-9]{2})", f"(?P<month>{'|'.join(MONTHS)})"
TIME = "(?P<hour>[0-9]{1,2}) (?P<minute>[0-9]{1,2}) (?P<second>[0-9]{1,2})"
DATES = [rf"[^ ]+ {DAY} {MONTH} {YEAR} {TIME} (GMT|UTC)( |\Z)", rf"[^ ]+ {MONTH} {DAY} {TIME} {YEAR}( |\Z)"]


def pause_ms(status, headers, now_ms, max_pause_ms):
    lines = {}
    for name, value in headers:
        lines.setdefault(ascii_lower(name.decode("latin-1")), []).append(value.decode("latin-1"))
    sent_ms = date_ms(lines.get("date", [""])[0])
    now_ms = now_ms if sent_ms is None else sent_ms

    asked = retry_after(lines, now_ms) if status in (403, 429, 503) else []
    rounded = [*draft_resets(lines), *legacy_resets(lines, now_ms)]
    resets = [ms for ms in rounded if status == 429 or ms > 1000] + list(openai_resets(lines, status))
    if asked:
        pause = asked[0]
    elif resets:
        pause = max(resets)
    else:
        pause = 1000 if status == 429 else 0
    return min(pause, max_pause_ms, LONGEST_MS)


def values(lines, name):
    """Returns the elements of a header's comma-separated lines."""
    return [value.strip(" \t") for value in ",".join(lines.get(name, [])).split(",")]


def in_ms(text, unit_ms):
    """Returns a decimal number of units in milliseconds, rounded up; None if it is not a number."""
    return math.ceil(Fraction(text) * unit_ms) if re.fullmatch(NUMBER, text) else None


def is_zero(text):
    return in_ms(text, 1) == 0


def date_ms(text):
    """Returns the time of the HTTP date that a line starts with; None if there is none."""
    words = re.sub("[ \t,:-]+", " ", text).strip(" ")
    found = re.match(DATES[0], words) or re.match(DATES[1], words)
    if not found:
        return None
    year, day, hour, minute, second = (int(found[part]) for part in ("year", "day", "hour", "minute", "second"))
    if len(found["year"]) == 2:
        year += 2000 if year < 70 else 1900
    try:
        start = datetime.datetime(
            year, MONTHS.index(found["month"]) + 1, day, hour, minute, 0, 0, datetime.timezone.utc
        )
    except ValueError:
        return None
    return max(0, int(start.timestamp()) + second) * 1000 if second <= 60 else None


def retry_after(lines, now_ms):
    """Returns the readable waits, the most precise first."""
    until_ms = date_ms(lines.get("retry-after", [""])[0])
    waits = [
        in_ms(values(lines, "retry-after-ms")[0], 1),
        in_ms(values(lines, "retry-after")[0], 1000),
        None if until_ms is None else max(0, until_ms - now_ms),
    ]
    return [ms for ms in waits if ms is not None]


def draft_resets(lines):
    for line in lines.get("ratelimit", []):
        without_strings = re.sub(r'"(\\.|[^"\\])*("|\\?\Z)', '""', line, flags=re.DOTALL)
        for item in without_strings.split(","):
            parameters = [part.strip(" \t").partition("=")[::2] for part in item.split(";")[1:]]
            if any(name in ("a", "r") and is_zero(value) for name, value in parameters):
                resets = [in_ms(value, 1000) for name, value in parameters if name in ("w", "t")]
                yield from (ms for ms in resets if ms is not None)


def exhausted(lines, remaining, reset):
    """Returns the reset of each quota that has nothing remaining."""
    pairs = zip(values(lines, remaining), values(lines, reset), strict=False)
    return [text for left, text in pairs if is_zero(left)]


def legacy_resets(lines, now_ms):
    for prefix in ("ratelimit", "x-ratelimit"):
        for text in exhausted(lines, f"{prefix}-remaining", f"{prefix}-reset"):
            ms = in_ms(text, 1000)
            if ms is None:
                continue
            if ms >= 10**15:
                yield max(0, in_ms(text, 1) - now_ms)
            elif ms >= 10**12:
                yield max(0, ms - now_ms)
            else:
                yield ms


def openai_resets(lines, status):
    for quota in ("requests", "tokens", "project-tokens"):
        for text in exhausted(lines, f"x-ratelimit-remaining-{quota}", f"x-ratelimit-reset-{quota}"):
            if re.fullmatch(f"(?:{TERM})+", text):
                ms = sum(in_ms(number, UNITS_MS[unit]) for number, unit in re.findall(TERM, text))
            else:
                ms = in_ms(text, 1000)
            if ms is None:
                continue
            # The reset is the time until the whole quota is back. Until the server denies, a tenth of it is enough.
            limit = in_ms(values(lines, "x-ratelimit-limit-requests")[0], 1) or 0
            is_divisible = quota == "requests" and limit >= 10 and status != 429
            yield min(ms, max(500, math.ceil(Fraction(ms, 10)))) if is_divisible else ms
