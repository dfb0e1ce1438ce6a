"""The example of an escalating lockout, on a manual clock."""

from unittest import mock

import pytest
from passwords import RIGHT, WRONG
from programs import example
from ratelimit import RateLimited

MINUTE_MS = 60_000


@pytest.fixture
def program(clock, monkeypatch):
    """The example, in which `ADA` and `ada` are two accounts, and `Ada` is another name of the second."""
    monkeypatch.setenv("REDIS_URL", "memory://")
    names = {}
    exec(example("escalating-lockout/escalation.py"), names)
    names["USER_IDS"] |= {"ADA": 43, "Ada": 42}
    return names


def wait_ms(program, password, name="ada"):
    """Returns the wait after a denial, or 0 if the password was compared."""
    try:
        assert program["is_valid_with_penalty"]("192.0.2.1", name, password) == (password == RIGHT)
    except RateLimited as denied:
        return denied.decision.retry_after_ms
    return 0


def fail_four_times(program, clock):
    assert [wait_ms(program, WRONG) for _ in range(4)] == [0] * 4
    clock.advance(10 * MINUTE_MS)


def test_each_failure_doubles_the_penalty_until_the_day_has_ten(program, clock):
    fail_four_times(program, clock)
    for minutes in (15, 30, 60, 120, 240):
        assert wait_ms(program, WRONG) == 0
        clock.advance(minutes * MINUTE_MS - 1)
        # Retries use up none of the other limits.
        assert [wait_ms(program, RIGHT) for _ in range(25)] == [1] * 25
        clock.advance(1)
    assert wait_ms(program, WRONG) == 0
    clock.advance(480 * MINUTE_MS)
    assert wait_ms(program, RIGHT) == (24 * 60 - 10 - 945) * MINUTE_MS


def test_a_login_forgives_the_failures_of_its_account(program, clock):
    fail_four_times(program, clock)
    assert wait_ms(program, RIGHT) == 0
    fail_four_times(program, clock)


@pytest.mark.parametrize(("own", "target"), [("ADA", "ada"), ("ada", "ADA")])
def test_a_login_erases_no_guess_against_another_account(program, clock, own, target):
    assert [wait_ms(program, WRONG, target) for _ in range(4)] == [0] * 4
    clock.advance(10 * MINUTE_MS)
    assert [wait_ms(program, RIGHT, own), wait_ms(program, WRONG, target)] == [0, 0]
    assert wait_ms(program, WRONG, target) == 15 * MINUTE_MS


def test_the_names_of_one_account_share_the_penalty(program, clock):
    fail_four_times(program, clock)
    assert [wait_ms(program, WRONG, "Ada"), wait_ms(program, WRONG)] == [0, 15 * MINUTE_MS]


def test_a_name_that_equals_an_id_does_not_block_that_account(program):
    assert [wait_ms(program, WRONG, "42") for _ in range(5)] == [0] * 5
    assert wait_ms(program, RIGHT) == 0


def test_retries_during_an_outage_of_the_lookup_lock_nobody_out(program):
    failing = mock.Mock(**{"get.side_effect": ConnectionError})
    with mock.patch.dict(program, USER_IDS=failing):
        for _ in range(25):
            with pytest.raises(ConnectionError):
                wait_ms(program, RIGHT)
    assert wait_ms(program, RIGHT) == 0
