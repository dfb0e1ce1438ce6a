"""Encodes a calendar or a step in the number that Rust's `Policy` and saved bytes have for a window."""

from periods import LONGEST_DAYS, OFFSETS_MINUTES, Calendar
from policy import STEPS_MS, calendar_window, is_in_whole_steps

CALENDAR, STEPPED = 2**48, 2**49
STARTS = {"day": 1, "week": 7, "month": 31, "year": 1}


def calendar_code(periods: Calendar) -> int:
    unit = list(LONGEST_DAYS).index(periods.unit) + 1
    return CALENDAR + unit * 2**24 + periods.start * 2**16 + 48 + periods.offset_minutes // 15


CALENDARS = {
    calendar_code(periods): periods
    for unit, starts in STARTS.items()
    for start in range(starts)
    for offset in OFFSETS_MINUTES
    if (periods := Calendar(unit, start, offset)) != Calendar("day")
}


def encode(policy: dict) -> int | None:
    """Returns the code of a policy's window, or None for a plain duration."""
    if "calendar" in policy:
        return calendar_code(policy["calendar"])
    if "step_ms" in policy:
        return STEPPED + (STEPS_MS.index(policy["step_ms"]) + 1) * 2**40 + policy["window_ms"]
    return None


def decode(policy: dict) -> dict:
    """Returns the policy that a code in `window_ms` stands for. Any other number stays as it is."""
    if policy["algorithm"] == "fixed_window" and policy["window_ms"] in CALENDARS:
        return calendar_window(policy["limit"], CALENDARS[policy["window_ms"]])
    if policy["algorithm"] == "sliding_window":
        step, window_ms = divmod(policy["window_ms"] - STEPPED, 2**40)
        if 1 <= step <= len(STEPS_MS) and is_in_whole_steps(window_ms, STEPS_MS[step - 1]):
            return {**policy, "window_ms": window_ms, "step_ms": STEPS_MS[step - 1]}
    return policy
