"""The test helpers that reach every limiter."""

import tempfile
from pathlib import Path

import pytest
from ratelimit import Limiter
from ratelimit.testing import ManualClock, clear_limits, limits_off, use_clock

limiter = Limiter("sliding 1/hour")
with use_clock(), use_clock(lambda: 1), use_clock(clock=ManualClock(5)):
    assert limiter.check("ada").at_ms == 5
    with limits_off(everything=True):
        assert limiter.allow("ada")
    clear_limits(everything=True)
    assert limiter.allow("ada")

TEST = """
def test_limits_are_off(no_rate_limits):
    import ratelimit
    assert ratelimit.Limiter("0/day").allow("ada")
"""
with tempfile.TemporaryDirectory() as directory:
    Path(directory, "pytest.ini").write_text("[pytest]\nratelimit_everything = true\n")
    Path(directory, "test_option.py").write_text(TEST)
    assert pytest.main(["-qq", "--strict-config", directory]) == 0
