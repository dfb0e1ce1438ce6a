"""Clocks for shared limiters and middleware, and clock functions. Released lines stay as they are."""

import ratelimit
from ratelimit.web import RateLimit

for clock in (ratelimit.ManualClock(5), lambda: 5):
    assert ratelimit.Limiter("1/day", clock=clock).check("ada").at_ms == 5
    assert ratelimit.shared("9/day", name="clocks", store="memory://", clock=clock).check("ada").at_ms == 5
    RateLimit("1/day", name="clocks", store="memory://", clock=clock)
    assert ratelimit.limit("1/day", clock=clock)(lambda: 5)() == 5
