"""Reads and writes policies as text, such as "100/minute; bucket 10 + 1/s".

    text = part *( ( ";" | "," ) part )                       1 to 4 parts, none empty
    part = [ "fixed" | "sliding" ] rate | "bucket" rate | "bucket" number "+" rate
         | "sliding" rate "by" unit                           a second or more; the window is 2 or more whole steps
         | [ "fixed" ] number ( "/" | "per" ) [ "1" ] period [ "in" offset ]
    rate = number ( "/" | "per" ) [ number ] unit             the second number counts units, 1 if left out
    period = "day" | "week" [ "from" weekday ] | "month" [ "from" "day" number ] | "year"
    offset = "UTC" [ ( "+" | "-" ) H[H] [ ":" MM ] ]          one token, up to the next blank, ";" or ","

After "sliding" or "bucket", a week is a unit of 7 days.

A token is a run of ASCII digits, a run of ASCII letters in any case, or one of / + ; , and spaces, tabs and
line breaks may stand around tokens. The length of the text is checked first, then its grammar, the number of
parts, and the values. Offsets count bytes of UTF-8.
"""

import re

from bucket_rate import in_effect
from periods import OFFSETS_MINUTES, WEEKDAYS, Calendar
from policy import DAY_MS, MAX_POLICIES, MAX_WINDOW_MS, STEPS_MS, calendar_window, is_in_whole_steps, judge_policy
from refusal import POLICY_COUNT, POLICY_SYNTAX, Refused

MAX_TEXT_BYTES = 65_536
DIGITS = b"0123456789"
LETTERS = b"abcdefghijklmnopqrstuvwxyz"
BLANKS = b" \t\r\n"
SIGNS = b"/+;,"

UNITS = [
    (("d", "day", "days"), 24 * 60 * 60 * 1000),
    (("h", "hr", "hrs", "hour", "hours"), 60 * 60 * 1000),
    (("m", "min", "mins", "minute", "minutes"), 60 * 1000),
    (("s", "sec", "secs", "second", "seconds"), 1000),
    (("ms", "millisecond", "milliseconds"), 1),
]
UNIT_MS = {word: length for words, length in UNITS for word in words}
ROLLING_UNIT_MS = {**UNIT_MS, "week": 7 * DAY_MS, "weeks": 7 * DAY_MS}
STEP_MS = {word: length for word, length in UNIT_MS.items() if length in STEPS_MS}
PERIODS = {
    **{word: "day" for word, length in UNIT_MS.items() if length == DAY_MS},
    **{unit + plural: unit for unit in ("week", "month", "year") for plural in ("", "s")},
}
OFFSET = re.compile(rb"utc(?:([+-])(\d\d?)(?::([0-5]\d))?)?(?=[ \t\r\n;,]|\Z)")
ALGORITHM_WORDS = {"fixed": "fixed_window", "sliding": "sliding_window", "bucket": "token_bucket"}
WORDS = {algorithm: word for word, algorithm in ALGORITHM_WORDS.items()}


class Number:
    """A number in the text and the byte at which it begins."""

    def __init__(self, value, offset):
        self.value = value
        self.offset = offset


class Reader:
    """Reads a text token by token."""

    def __init__(self, text):
        self.bytes = text.encode("utf-8").lower()
        self.offset = 0
        self._find_token()

    def _find_token(self):
        while self.offset < len(self.bytes) and self.bytes[self.offset] in BLANKS:
            self.offset += 1
        end = self.offset
        self.kind = "end" if end == len(self.bytes) else "junk"
        for kind, alphabet in (("number", DIGITS), ("word", LETTERS)):
            while end < len(self.bytes) and self.bytes[end] in alphabet:
                end += 1
            if end > self.offset:
                self.kind = kind
                break
        if self.kind == "junk" and self.bytes[end] in SIGNS:
            end += 1
            self.kind = "sign"
        self.token = self.bytes[self.offset : end].decode("ascii")

    def refuse(self):
        raise Refused(POLICY_SYNTAX, "policies", self.offset)

    def is_at(self, *tokens):
        return self.kind in ("word", "sign") and self.token in tokens

    def step(self):
        token = self.token
        self.offset += len(token)
        self._find_token()
        return token

    def expect(self, *tokens):
        if not self.is_at(*tokens):
            self.refuse()
        return self.step()

    def number(self):
        if self.kind != "number":
            self.refuse()
        offset = self.offset
        digits = self.step().lstrip("0")
        # Any number of digits may be written, and forty of them are out of every range already.
        return Number(int(digits[:40] or "0"), offset)

    def take(self, word: str) -> bool:
        return self.is_at(word) and bool(self.step())

    def start_day(self) -> int:
        self.expect("day")
        day = self.number()
        if not 1 <= day.value <= 31:
            raise Refused(POLICY_SYNTAX, "policies", day.offset)
        return day.value

    def offset_minutes(self) -> int:
        found = OFFSET.match(self.bytes, self.offset)
        if not found:
            self.refuse()
        sign, hours, minutes = found.groups(b"0")
        offset = (int(hours) * 60 + int(minutes)) * (-1 if sign == b"-" else 1)
        if offset not in OFFSETS_MINUTES:
            self.refuse()
        self.offset = found.end()
        self._find_token()
        return offset

    def calendar(self) -> Calendar:
        unit, start = PERIODS[self.step()], 0
        if unit == "week" and self.take("from"):
            start = WEEKDAYS.index(self.expect(*WEEKDAYS))
        elif unit == "month" and self.take("from"):
            start = self.start_day() - 1
        return Calendar(unit, start, self.offset_minutes() if self.take("in") else 0)

    def step_ms(self, window_ms: int) -> int:
        """Reads the step of a window. A window out of range is left to the check of the values."""
        in_range = 1 <= window_ms <= MAX_WINDOW_MS
        if self.is_at(*STEP_MS) and in_range and not is_in_whole_steps(window_ms, STEP_MS[self.token]):
            self.refuse()
        return STEP_MS[self.expect(*STEP_MS)]


class Part:
    """One policy as read. Its values are not checked yet."""

    def __init__(self, reader):
        self.offset = reader.offset
        word = reader.step() if reader.is_at(*ALGORITHM_WORDS) else "fixed"
        self.algorithm = ALGORITHM_WORDS[word]
        self.first = self.amount = reader.number()
        if word == "bucket" and reader.is_at("+"):
            reader.step()
            self.amount = reader.number()
        reader.expect("/", "per")
        times = reader.number() if reader.kind == "number" else Number(1, reader.offset)
        self.window_offset = times.offset
        self.calendar = self.step_ms = None
        if word == "fixed" and times.value == 1 and reader.is_at(*PERIODS):
            self.calendar = reader.calendar()
            return
        units = UNIT_MS if word == "fixed" else ROLLING_UNIT_MS
        self.window_ms = times.value * units[reader.expect(*units)]
        if word == "sliding" and reader.take("by"):
            self.step_ms = reader.step_ms(self.window_ms)

    def policy(self):
        if self.calendar:
            return calendar_window(self.first.value, self.calendar)
        if self.algorithm == "token_bucket":
            numbers = {"capacity": self.first.value, "refill": self.amount.value, "refill_period_ms": self.window_ms}
            return in_effect({"algorithm": self.algorithm, **numbers})
        step = {"step_ms": self.step_ms} if self.step_ms else {}
        return {"algorithm": self.algorithm, "limit": self.first.value, "window_ms": self.window_ms, **step}

    def judge(self):
        offsets = {
            "limit": self.first.offset,
            "capacity": self.first.offset,
            "refill": self.amount.offset,
            "window_ms": self.window_offset,
            "refill_period_ms": self.window_offset,
        }
        try:
            judge_policy(self.policy())
        except Refused as refused:
            raise Refused(refused.code, refused.field, offsets[refused.field]) from None


def parse(text):
    """Returns the policies that a text names, in order."""
    if len(text.encode("utf-8")) > MAX_TEXT_BYTES:
        raise Refused(POLICY_SYNTAX, "policies", MAX_TEXT_BYTES)
    reader = Reader(text)
    parts = [Part(reader)]
    while reader.is_at(";", ","):
        reader.step()
        parts.append(Part(reader))
    if reader.kind != "end":
        reader.refuse()
    if len(parts) > MAX_POLICIES:
        raise Refused(POLICY_COUNT, "policies", parts[MAX_POLICIES].offset)
    for part in parts:
        part.judge()
    return [part.policy() for part in parts]


def write(policies):
    """Returns the one text that stands for these policies; it parses back to them."""
    return "; ".join(write_one(policy) for policy in policies)


def write_one(policy):
    word = WORDS[policy["algorithm"]]
    if word == "bucket":
        amount = f"{policy['capacity']} + {policy['refill']}"
        return f"{word} {amount}/{write_length(policy['refill_period_ms'])}"
    if "calendar" in policy:
        return f"{word} {policy['limit']}/{write_calendar(policy['calendar'])}"
    step = f" by {write_length(policy['step_ms'])}" if "step_ms" in policy else ""
    return f"{word} {policy['limit']}/{write_length(policy['window_ms'])}{step}"


def write_calendar(periods: Calendar) -> str:
    text, start, offset = periods
    if start:
        text += f" from {WEEKDAYS[start]}" if periods.unit == "week" else f" from day {start + 1}"
    if offset:
        text += f" in UTC{'-' if offset < 0 else '+'}{abs(offset) // 60:02}:{abs(offset) % 60:02}"
    return text


def write_length(length):
    """Writes milliseconds in the longest unit that divides them: a word for one unit, else as in 30s."""
    for words, unit in UNITS:
        if length % unit == 0:
            times = length // unit
            one = words[-1].removesuffix("s")
            return one if times == 1 else f"{times}{words[0]}"
    raise AssertionError("every whole number of milliseconds is some number of milliseconds")
