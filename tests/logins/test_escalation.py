"""The guide's escalating lockout, on a manual clock."""

import pytest
from guides import block, changed
from passwords import RIGHT, WRONG
from ratelimit import ManualClock, RateLimited
from ratelimit.testing import clear_limits, use_clock

MINUTE_MS = 60_000


@pytest.fixture
def clock():
    clock = ManualClock()
    with use_clock(clock):
        yield clock


@pytest.fixture
def page(clock):
    """The guide's program, in which `ADA` and `ada` are two accounts, and `Ada` is another name of the second."""
    names = {"__name__": "page"}
    first = changed(block("login.md", "Limit failed logins", "python"), {"redis://localhost:6379": "memory://"})
    exec(first + block("login.md", "Escalating lockouts", "python"), names)
    names["USER_IDS"] |= {"ADA": 43, "Ada": 42}
    yield names
    clear_limits()


def wait_ms(page, password, name="ada"):
    """Returns the wait after a denial, or 0 if the password was compared."""
    try:
        assert page["is_valid_with_penalty"]("192.0.2.1", name, password) == (password == RIGHT)
    except RateLimited as denied:
        return denied.decision.retry_after_ms
    return 0


def fail_four_times(page, clock):
    assert [wait_ms(page, WRONG) for _ in range(4)] == [0] * 4
    clock.advance(10 * MINUTE_MS)


def test_each_failure_doubles_the_penalty_until_the_day_has_ten(page, clock):
    fail_four_times(page, clock)
    for minutes in (15, 30, 60, 120, 240):
        assert wait_ms(page, WRONG) == 0
        clock.advance(minutes * MINUTE_MS - 1)
        # Retries use up none of the other limits.
        assert [wait_ms(page, RIGHT) for _ in range(25)] == [1] * 25
        clock.advance(1)
    assert wait_ms(page, WRONG) == 0
    clock.advance(480 * MINUTE_MS)
    assert wait_ms(page, RIGHT) == (24 * 60 - 10 - 945) * MINUTE_MS


def test_a_login_forgives_the_failures_of_its_account(page, clock):
    fail_four_times(page, clock)
    assert wait_ms(page, RIGHT) == 0
    fail_four_times(page, clock)


@pytest.mark.parametrize(("own", "target"), [("ADA", "ada"), ("ada", "ADA")])
def test_a_login_erases_no_guess_against_another_account(page, clock, own, target):
    assert [wait_ms(page, WRONG, target) for _ in range(4)] == [0] * 4
    clock.advance(10 * MINUTE_MS)
    assert [wait_ms(page, RIGHT, own), wait_ms(page, WRONG, target)] == [0, 0]
    assert wait_ms(page, WRONG, target) == 15 * MINUTE_MS


def test_the_names_of_one_account_share_the_penalty(page, clock):
    fail_four_times(page, clock)
    assert [wait_ms(page, WRONG, "Ada"), wait_ms(page, WRONG)] == [0, 15 * MINUTE_MS]
