"""Rows of the migration guide, each with the calls on which its port must behave like the real library."""

from functools import partial

import drf_sides as drf
import limits_sides as limits
import pyrate_sides as pyrate
from bursts import Accepted, Row

MINUTE_MS = 60_000
DAY_MS = 86_400_000

PAST_A_DAY = {0: 150, DAY_MS - 1000: 10, DAY_MS: 10}
# These cross the end of a calendar month, and of 30 days that are aligned to the epoch.
PAST_A_MONTH = {0: 600, 29 * DAY_MS: 600, 30 * DAY_MS - 1000: 10, 30 * DAY_MS + 1000: 1200, 32 * DAY_MS: 10}
PAST_A_MINUTE = {30_000: 30, 30_000 + MINUTE_MS - 1: 30, 30_000 + MINUTE_MS + 1: 30}

ROWS = {
    "rest-framework": [
        Row(
            "throttle_scope, many users at one address",
            peer=partial(drf.before, "uploads", drf.ten_users),
            port=partial(drf.after, "uploads", drf.ten_users),
            bursts=PAST_A_DAY,
            allowed=[50, 0, 10],
        ),
        Row(
            "throttle_scope, one user at many addresses",
            peer=partial(drf.before, "uploads", drf.roaming_user),
            port=partial(drf.after, "uploads", drf.roaming_user),
            bursts=PAST_A_DAY,
            allowed=[5, 0, 5],
        ),
        Row(
            "throttle_scope and NUM_PROXIES, guests who forge a header",
            peer=partial(drf.before, "uploads", drf.two_forgers),
            port=partial(drf.after, "uploads", drf.two_forgers),
            bursts=PAST_A_DAY,
            allowed=[10, 0, 10],
        ),
        Row(
            "a library's login",
            peer=partial(drf.before, "login", drf.guest),
            port=partial(drf.after, "login", drf.guest),
            bursts=PAST_A_DAY,
            allowed=[5, 0, 5],
        ),
        Row(
            "a library's login, guests who forge a header",
            peer=partial(drf.before, "login", drf.two_forgers),
            port=partial(drf.after, "login", drf.two_forgers),
            bursts=PAST_A_DAY,
            allowed=[10, 0, 10],
        ),
        Row(
            "the default classes on a view without a scope",
            peer=partial(drf.before, None, drf.guest),
            port=partial(drf.after, None, drf.guest),
            bursts=PAST_A_DAY,
            allowed=[100, 0, 10],
        ),
    ],
    "limits": [
        Row(
            "a month, moving window",
            peer=partial(limits.month_before, "moving-window"),
            port=limits.month_after,
            bursts=PAST_A_MONTH,
            allowed=[600, 400, 0, 600, 0],
        ),
        Row(
            "a month, fixed window",
            peer=partial(limits.month_before, "fixed-window"),
            port=limits.month_after,
            bursts=PAST_A_MONTH,
            allowed=[600, 400, 0, 1000, 0],
            accepted=Accepted("whole windows", [600, 400, 0, 600, 0]),
        ),
        Row(
            "a month, sliding window counter",
            peer=partial(limits.month_before, "sliding-window-counter"),
            port=limits.month_after,
            bursts=PAST_A_MONTH,
            allowed=[600, 600, 10, 91, 10],
            accepted=Accepted("estimate", [600, 400, 0, 600, 0]),
        ),
        Row(
            "Redis is down",
            peer=limits.outage_before,
            port=limits.outage_after,
            bursts={0: 30},
            allowed=[0],
        ),
    ],
    "pyrate-limiter": [
        Row(
            "try_acquire with many names",
            peer=partial(pyrate.before, weight=1),
            port=pyrate.example_after,
            bursts=PAST_A_MINUTE,
            allowed=[5, 0, 5],
        ),
        Row(
            "try_acquire with a weight, as allow",
            peer=partial(pyrate.before, weight=2),
            port=partial(pyrate.allow_after, cost=2),
            bursts=PAST_A_MINUTE,
            allowed=[2, 0, 2],
        ),
        Row(
            "try_acquire with a weight, as guard",
            peer=partial(pyrate.before, weight=2),
            port=partial(pyrate.guard_after, cost=2),
            bursts=PAST_A_MINUTE,
            allowed=[2, 0, 2],
        ),
        Row(
            "try_acquire exactly a minute later",
            peer=partial(pyrate.before, weight=1),
            port=pyrate.example_after,
            bursts={0: 30, MINUTE_MS: 30},
            allowed=[5, 0],
            accepted=Accepted("last millisecond", [5, 5]),
        ),
    ],
}
