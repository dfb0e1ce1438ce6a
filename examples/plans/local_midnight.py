"""A daily quota that resets at midnight in each customer's time zone, with daylight saving time.

A calendar window has one fixed UTC offset, so this puts the local date into the key instead. A new date is a new key,
with a full quota: a customer in Europe/Berlin gets ten exports, and ten more at midnight in Berlin.

Take the time zone from the customer's account. A client that can choose it per request can also choose another date.

A decision's `retry_after_ms` describes the window below, not the next midnight. Compute the wait that you show to
customers yourself.
"""

import os
from datetime import datetime
from zoneinfo import ZoneInfo

import ratelimit

# The window only has to keep a date's count until that date is over, and the day on which the clocks go back has 25
# hours. "by hour" keeps the stored log small.
exports = ratelimit.shared("sliding 10/25h by hour", name="exports", store=os.environ["REDIS_URL"])


def may_export(customer: str, time_zone: str) -> bool:
    today = datetime.now(ZoneInfo(time_zone)).date().isoformat()
    return exports.check((customer, today)).allowed
