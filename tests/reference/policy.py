"""Judges a configuration: the range of every number, and the two rules that tie numbers together.

A policy is plain data, the same dictionary that a vector holds:

    {"algorithm": "fixed_window", "limit": 5, "window_ms": 1000}
    {"algorithm": "sliding_window", "limit": 5, "window_ms": 1000}
    {"algorithm": "token_bucket", "capacity": 5, "refill": 1, "refill_period_ms": 1000}

Only a policy string makes a fixed window with a `calendar`, whose `window_ms` is its longest period, or a sliding
window with a `step_ms`. Vectors hold those as strings.
"""

from fractions import Fraction

from periods import LONGEST_DAYS, Calendar
from refusal import BUCKET_TOO_LARGE, MALFORMED, NOT_AN_INTEGER, NOT_WHOLE_MILLISECONDS
from refusal import OUT_OF_RANGE, POLICY_COUNT, SLIDING_LOG_TOO_LONG, Refused

MAX_U32 = 2**32 - 1
DAY_MS = 24 * 60 * 60 * 1000
STEPS_MS = (1000, 60_000, 3_600_000, DAY_MS)
MAX_WINDOW_MS = 366 * DAY_MS
MAX_BLOCK_MS = MAX_WINDOW_MS
MAX_NOW_MS = 2**52 - 1
MAX_BUCKET_UNITS = 2**52
MAX_SLIDING_LOG = 100_000
MAX_POLICIES = 4
DEFAULT_MAX_IDENTITIES = 100_000

RANGES = {
    "limit": (0, MAX_U32),
    "capacity": (0, MAX_U32),
    "window_ms": (1, MAX_WINDOW_MS),
    "refill": (1, MAX_U32),
    "refill_period_ms": (1, MAX_WINDOW_MS),
    "cost": (1, MAX_U32),
    "now_ms": (0, MAX_NOW_MS),
    "max_identities": (1, MAX_U32),
}

DURATIONS = ("window_ms", "refill_period_ms")

FIELDS = {
    "fixed_window": ("limit", "window_ms"),
    "sliding_window": ("limit", "window_ms"),
    "token_bucket": ("capacity", "refill", "refill_period_ms"),
}


def calendar_window(limit: int, periods: Calendar) -> dict:
    """Returns the policy of a calendar window. A day in UTC is a plain fixed window."""
    policy = {"algorithm": "fixed_window", "limit": limit, "window_ms": LONGEST_DAYS[periods.unit] * DAY_MS}
    return policy if periods == Calendar("day") else {**policy, "calendar": periods}


def is_in_whole_steps(window_ms: int, step_ms: int) -> bool:
    return window_ms % step_ms == 0 and window_ms >= 2 * step_ms


def entry_times(policy: dict) -> int:
    """Returns how many different times the log of a sliding window can hold."""
    return policy["window_ms"] // policy["step_ms"] + 1 if "step_ms" in policy else policy["window_ms"]


def whole_number(field, value):
    """Returns the value as an int; a vector writes as text what no unsigned 64-bit number holds."""
    if type(value) is int:
        return value
    if isinstance(value, str) and value.lstrip("-").isdigit():
        return int(value)
    raise Refused(NOT_WHOLE_MILLISECONDS if field in DURATIONS else NOT_AN_INTEGER, field)


def judge_number(field, value):
    """Refuses a number outside its field's range."""
    least, most = RANGES[field]
    if not least <= whole_number(field, value) <= most:
        raise Refused(OUT_OF_RANGE, field)


def judge_policy(policy):
    """Refuses a policy for its first number that is wrong, then for its numbers taken together."""
    algorithm = policy["algorithm"]
    for field in FIELDS[algorithm]:
        judge_number(field, policy[field])
    if algorithm == "sliding_window" and min(policy["limit"], entry_times(policy)) > MAX_SLIDING_LOG:
        raise Refused(SLIDING_LOG_TOO_LONG, "limit")
    if algorithm == "token_bucket" and policy["capacity"] * policy["refill_period_ms"] > MAX_BUCKET_UNITS:
        raise Refused(BUCKET_TOO_LARGE, "capacity")


def judge_config(policies, max_identities):
    """Refuses a configuration: how many policies, then each in order, then the cap."""
    if not 1 <= len(policies) <= MAX_POLICIES:
        raise Refused(POLICY_COUNT, "policies")
    for policy in policies:
        judge_policy(policy)
    judge_number("max_identities", max_identities)


def judge_view(policies: list[dict], original: list[dict]) -> None:
    """Refuses a view with other algorithms or windows than its limiter's, or with a bucket that does not fit."""
    judge_config(policies, 1)
    if [shape(policy) for policy in policies] != [shape(policy) for policy in original]:
        raise Refused(MALFORMED, "policies")
    for policy, own in zip(policies, original):
        if policy["algorithm"] == "token_bucket" and not bucket_fits(policy, own):
            raise Refused(MALFORMED, "policies")


def shape(policy: dict) -> dict:
    """Returns what a view must keep of a policy."""
    return {"algorithm": "token_bucket"} if policy["algorithm"] == "token_bucket" else {**policy, "limit": 0}


def permits_per_period(bucket: dict, own: dict) -> Fraction:
    """Returns how many permits a view's bucket gains in one period of the limiter's own bucket."""
    return Fraction(bucket["refill"], bucket["refill_period_ms"]) * own["refill_period_ms"]


def bucket_fits(bucket: dict, own: dict) -> bool:
    """Tells whether a view's bucket is no slower than the limiter's, and is valid when written with its period."""
    refill = permits_per_period(bucket, own)
    is_small_enough = bucket["capacity"] * own["refill_period_ms"] <= MAX_BUCKET_UNITS
    return refill.denominator == 1 and own["refill"] <= refill <= MAX_U32 and is_small_enough


def judge_block(ms: int) -> None:
    if not 1 <= ms <= MAX_BLOCK_MS:
        raise Refused(MALFORMED, "ms")
