"""The test helpers that reach every limiter."""

from ratelimit import Limiter
from ratelimit.testing import ManualClock, clear_limits, limits_off, use_clock

limiter = Limiter("sliding 1/hour")
with use_clock(), use_clock(lambda: 1), use_clock(clock=ManualClock(5)):
    assert limiter.check("ada").at_ms == 5
    with limits_off(everything=True):
        assert limiter.allow("ada")
    clear_limits(everything=True)
    assert limiter.allow("ada")
