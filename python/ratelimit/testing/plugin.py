"""The pytest plugin, which is discovered through the package's entry point."""

from collections.abc import Iterator

import pytest

from . import ManualClock, clear_limits, limits_off


@pytest.fixture
def manual_clock() -> ManualClock:
    """A `ManualClock` that starts at 0. Pass it to a limiter as `clock`."""
    return ManualClock()


@pytest.fixture
def no_rate_limits() -> Iterator[None]:
    """Disables all `ratelimit.web` limits for the test."""
    with limits_off():
        yield


@pytest.fixture
def fresh_rate_limits() -> Iterator[None]:
    """Resets the counters of all `ratelimit.web` limits before and after the test."""
    clear_limits()
    yield
    clear_limits()
