"""The plugin for pytest, which finds it by the package's entry point."""

from collections.abc import Iterator

import pytest

from . import ManualClock, clear_limits, limits_off


@pytest.fixture
def manual_clock() -> ManualClock:
    """A clock for limiters. It is 0 until the test moves it."""
    return ManualClock()


@pytest.fixture
def no_rate_limits() -> Iterator[None]:
    """Turns all limits of `ratelimit.web` off for the test."""
    with limits_off():
        yield


@pytest.fixture
def fresh_rate_limits() -> Iterator[None]:
    """Forgets the counts of all limits of `ratelimit.web`, before the test and after it."""
    clear_limits()
    yield
    clear_limits()
