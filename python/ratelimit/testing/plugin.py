"""The pytest plugin, which is discovered through the package's entry point."""

from collections.abc import Iterator

import pytest

from . import ManualClock, clear_limits, limits_off

EVERYTHING = "ratelimit_everything"


def pytest_addoption(parser: "pytest.Parser") -> None:
    text = "no_rate_limits and fresh_rate_limits also act on limiters outside ratelimit.web"
    parser.addini(EVERYTHING, text, type="bool", default=False)


@pytest.fixture
def manual_clock() -> ManualClock:
    """A `ManualClock` that starts at 0. Pass it to a limiter as `clock`."""
    return ManualClock()


@pytest.fixture
def no_rate_limits(pytestconfig: "pytest.Config") -> Iterator[None]:
    """Disables all `ratelimit.web` limits for the test.

    Args:
        pytestconfig: Supplied by pytest. Its option `ratelimit_everything` extends the fixture to all limiters.
    """
    with limits_off(everything=pytestconfig.getini(EVERYTHING)):
        yield


@pytest.fixture
def fresh_rate_limits(pytestconfig: "pytest.Config") -> Iterator[None]:
    """Resets the counters of all `ratelimit.web` limits before and after the test, as `clear_limits` does.

    It cannot empty a swap store in Django's database, such as that of the Django example. With pytest-django it is
    usually enough anyway: pytest-django blocks the store's database alias, so checks use the local fallback.

    If any test lists that alias in `databases`, the store connects, and stays connected in later tests. Then delete the
    rows and commit after every test. A rollback does not undo the store's writes, and Django does not flush a table
    without a model.

    Args:
        pytestconfig: Supplied by pytest. Its option `ratelimit_everything` extends the fixture to all limiters.
    """
    clear_limits(everything=pytestconfig.getini(EVERYTHING))
    yield
    clear_limits(everything=pytestconfig.getini(EVERYTHING))
