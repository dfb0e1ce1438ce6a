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
RFC_3339 = (
    r"([0-9]{4})-([0-9]{2})-([0-9]{2})[Tt ]([0-9]{2}):([0-9]{2}):([0-5][0-9]|60)(\.[0-9]+)?"
    r"(?:[Zz]|([+-])([01][0-9]|2[0-3]):([0-5][0-9]))"
)
# The star stands for limit, remaining or reset.
BUCKETS = [f"x-ratelimit-*-{unit}" for unit in ("requests", "tokens", "project-tokens")]
BUCKETS += [f"anthropic-ratelimit-{unit}-*" for unit in ("requests", "tokens", "input-tokens", "output-tokens")]
WINDOWS = ["ratelimit-*", "x-ratelimit-*", "x-rate-limit-*"]


def pause_ms(status, headers, now_ms, max_pause_ms, backoff_ms):
    """`backoff_ms` is the client's current back-off."""
    lines = {}
    for name, value in headers:
        lines.setdefault(ascii_lower(name.decode("latin-1")), []).append(value.decode("latin-1"))
    sent_ms = date_ms(lines.get("date", [""])[0])
    now_ms = now_ms if sent_ms is None else sent_ms
    least = min(max(backoff_ms, 1000), 60_000) if status == 429 else 0

    # A client that was just denied would be denied again if it sent at once.
    floor = 1000 if status in (403, 429) else 0

    asked = retry_after(lines, now_ms) if status in (403, 429, 503, 529) else []
    buckets = list(bucket_pauses(lines, now_ms))
    rounded = [*draft_resets(lines), *window_resets(lines, now_ms, is_denial=bool(floor))]
    windows = [ms for ms in rounded if floor or ms > 1000]
    if asked:
        pause = asked[0]
    elif status != 429 and in_ms(values(lines, "age")[0], 1):
        pause = 0
    elif buckets:
        pause = max(*buckets, least, floor)
    elif windows:
        pause = max(*windows, floor)
    elif "x-github-request-id" in lines:
        # GitHub's back-off counts in minutes instead of seconds.
        pause = 60 * least
    else:
        pause = least
    return min(pause, max_pause_ms, LONGEST_MS)


def values(lines, name):
    """Returns the elements of a header's comma-separated lines. The comma after a weekday belongs to a date."""
    comma = "(?<!Mon|Tue|Wed|Thu|Fri|Sat|Sun|day),"
    return [value.strip(" \t") for line in lines.get(name, [""]) for value in re.split(comma, line)]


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


def unix_ms(text):
    """Returns the time of a number that is too large to be a wait in seconds; None for anything else."""
    ms = in_ms(text, 1000)
    if ms is None or ms < 10**12:
        return None
    return ms if ms < 10**15 else in_ms(text, 1)


def retry_after(lines, now_ms):
    """Returns the readable waits, the most precise first."""
    until_ms = date_ms(lines.get("retry-after", [""])[0])
    number = values(lines, "retry-after")[0]
    if (unix := unix_ms(number)) is None:
        number_ms = in_ms(number, 1000)
    else:
        number_ms = unix - now_ms if unix > now_ms else None
    waits = [
        in_ms(values(lines, "retry-after-ms")[0], 1),
        number_ms,
        None if until_ms is None else max(0, until_ms - now_ms),
    ]
    return [ms for ms in waits if ms is not None]


def rfc_3339_ms(text):
    """Returns the time of a timestamp such as 2023-11-14T22:13:20Z; None if it is not one."""
    found = re.fullmatch(RFC_3339, text)
    if not found:
        return None
    *minute, second, fraction, sign, zone_hours, zone_minutes = found.groups()
    offset = datetime.timedelta(hours=int(zone_hours or 0), minutes=int(zone_minutes or 0))
    try:
        start = datetime.datetime(*map(int, minute), tzinfo=datetime.timezone(-offset if sign == "-" else offset))
    except ValueError:
        return None
    return max(0, int(start.timestamp()) * 1000 + in_ms(second + (fraction or ""), 1000))


def reset_ms(text, now_ms):
    """Returns the time until a reset, in whichever form it is written; None if it is unreadable."""
    if re.fullmatch(f"(?:{TERM})+", text):
        return sum(in_ms(number, UNITS_MS[unit]) for number, unit in re.findall(TERM, text))
    if re.fullmatch(NUMBER, text):
        if (at_ms := unix_ms(text)) is None:
            return in_ms(text, 1000)
    elif (at_ms := rfc_3339_ms(text)) is None:
        at_ms = date_ms(text)
    return None if at_ms is None else max(0, at_ms - now_ms)


def items(lines):
    """Returns the elements of the RateLimit header, each split at its semicolons, and with its strings emptied."""
    for line in lines.get("ratelimit", []):
        without_strings = re.sub(r'"(\\.|[^"\\])*("|\\?\Z)', '""', line, flags=re.DOTALL)
        for item in without_strings.split(","):
            yield [part.strip(" \t").partition("=")[::2] for part in item.split(";")]


def draft_resets(lines):
    """Draft 7 has one quota, with an element for each number. Later drafts have an element for each quota."""
    quotas = [(parameters, ("a", "r"), ("w", "t")) for _, *parameters in items(lines)]
    quotas.append(([first for first, *_ in items(lines)], ("remaining",), ("reset",)))
    for numbers, remaining, reset in quotas:
        if any(name in remaining and is_zero(value) for name, value in numbers):
            resets = [in_ms(value, 1000) for name, value in numbers if name in reset]
            yield from (ms for ms in resets if ms is not None)


def window_resets(lines, now_ms, is_denial):
    for pattern in WINDOWS:
        limits, remaining, resets = (
            values(lines, pattern.replace("*", part)) for part in ("limit", "remaining", "reset")
        )
        unlimited = [index for index, limit in enumerate(limits) if is_zero(limit) or limit == "-1"]
        # The denial must come from the only window there is.
        if is_denial and len(remaining) == 1:
            unlimited = []
        for index, (left, text) in enumerate(zip(remaining, resets, strict=False)):
            if index not in unlimited and is_zero(left) and (ms := reset_ms(text, now_ms)) is not None:
                yield ms


def bucket_pauses(lines, now_ms):
    """The reset is the time until the bucket is full, so the client waits only for a share of it."""
    for pattern in BUCKETS:
        limit, left, reset = (values(lines, pattern.replace("*", part))[0] for part in ("limit", "remaining", "reset"))
        limit, left, full_ms = in_ms(limit, 1) or 1, in_ms(left, 1), reset_ms(reset, now_ms)
        if left is None or full_ms is None:
            continue
        # A request takes many tokens, so that a useless few are left over.
        if left == 0 or ("tokens" in pattern and left < Fraction(limit, 100)):
            share = max(Fraction(full_ms, limit), min(Fraction(full_ms, 10), 6000), 1000)
            yield min(math.ceil(share), full_ms)
