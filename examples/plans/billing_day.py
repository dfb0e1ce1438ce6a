"""A monthly quota that resets on each customer's billing day, at midnight in their time zone.

In docs/guides/plans.md, attach `by_billing_day` in place of `by_quota`, and let authentication also set `billing_day`
and `time_zone` from the customer's account. The usage endpoint gets its view from `quota_of`.

A calendar window has one start day and one UTC offset, and a view can change neither. So there is a limiter for each
billing day and offset, and a customer uses the one whose window ends when their period does. That makes `Retry-After`
exact, also across daylight saving time. The limiters share one connection.

Once a year, it forgets an hour's usage. In the period in which the clocks go back, the limiter's window starts an hour
after the period does, so a customer can use a whole quota in that first hour, and then another. A denial in that hour
waits only until the hour ends.

A customer whose billing day or UTC offset changes gets another limiter, without their usage so far.
"""

import calendar
import os
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

import ratelimit
from ratelimit.web import RateLimit

REDIS = os.environ.get("REDIS_URL", "redis://localhost:6379")


def billing_midnight(month: datetime, billing_day: int) -> datetime:
    """Returns the start of the billing day in a month. A month that is too short uses its last day."""
    _, days = calendar.monthrange(month.year, month.month)
    return datetime(month.year, month.month, min(billing_day, days), tzinfo=month.tzinfo)


def period_end(billing_day: int, time_zone: str) -> datetime:
    now = datetime.now(ZoneInfo(time_zone))
    end = billing_midnight(now, billing_day)
    if end > now:
        return end
    next_month = now.replace(day=1) + timedelta(days=31)
    return billing_midnight(next_month, billing_day)


def quota_of(per_month: int, billing_day: int, time_zone: str) -> ratelimit.SharedLimiter:
    """Returns the view for a customer's current period. Call it for each request, because `shared` is only a lookup."""
    # Where the clocks skip midnight, as in Santiago, this is the earlier offset, whose midnight starts the day.
    offset = period_end(billing_day, time_zone).isoformat()[-6:]  # -08:00
    window = f"month from day {billing_day} in UTC{offset}"
    # Editing this policy string resets the counters, so the customer's number comes from a view.
    quota = ratelimit.shared(f"1000/{window}", name=f"quota-{billing_day}{offset}", store=REDIS)
    return quota.with_limits(f"{per_month}/{window}")


by_billing_day = RateLimit(
    lambda request: quota_of(request.state.per_month, request.state.billing_day, request.state.time_zone),
    key=lambda request: request.state.user,
    names=["quota"],
)
