"""The examples' limit on one account holds against many addresses, and lets the owner in."""

from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
from hooks import ACCOUNT_WIDE
from passwords import RIGHT, WRONG
from programs import USER_IDS
from users import DENIED, REJECTED, WELCOME, each_of

pytestmark = each_of(ACCOUNT_WIDE)
_accounts = (name for name in USER_IDS if "@" not in name)


@pytest.fixture
def name():
    """An account that no other test has used."""
    return next(_accounts)


@pytest.fixture
def at(hook, new_user):
    def user_at(address):
        user = new_user(hook)
        user.address = address
        return user

    return user_at


@pytest.fixture
def attack(hook, new_user):
    def guess_once_per_address(names):
        with ThreadPoolExecutor(8) as pool:
            guesses = [pool.submit(new_user(hook).log_in, WRONG, name) for name in names]
        return Counter(guess.result() for guess in guesses)

    return guess_once_per_address


def make_last_address(user, name):
    """Logs in at both processes, because each has its own stand-in for the table of users."""
    assert user.repeat(2, RIGHT, name) == [WELCOME] * 2


def test_1000_addresses_get_50_guesses_and_the_owner_gets_in_at_the_last_address(user, name, attack, compared):
    make_last_address(user, name)
    assert attack([name] * 500) == {REJECTED: 50, DENIED: 450}
    assert [user.log_in(password, name) for password in ("typo", RIGHT)] == [REJECTED, WELCOME]
    assert attack([name] * 500) == {DENIED: 500}
    assert compared.count(WRONG) == 50


def test_at_a_new_address_the_owner_is_denied_without_using_up_that_address(user, name, attack):
    assert attack([name] * 50) == {REJECTED: 50}
    assert user.repeat(25, RIGHT, name) == [DENIED] * 25
    assert user.retry_after_s > 600
    assert user.log_in(RIGHT, "eve") == WELCOME


def test_the_last_address_is_an_ipv6_network(at, name, attack):
    make_last_address(at("2001:db8:0:1::1"), name)
    assert attack([name] * 50) == {REJECTED: 50}
    assert at("2001:db8:0:2::1").log_in(RIGHT, name) == DENIED
    assert at("2001:db8:0:1::2").log_in(RIGHT, name) == WELCOME


def test_an_attacker_who_follows_the_owner_gets_100_guesses(hook, new_user, name, attack, compared):
    for _ in range(12):
        shared_address = new_user(hook)
        make_last_address(shared_address, name)
        shared_address.repeat(5, WRONG, name)
    attack([name] * 60)
    assert compared.count(WRONG) == 100


def test_the_names_of_one_account_share_its_limit(name, attack):
    assert attack([name, name.upper(), f"{name}@example.com"] * 20) == {REJECTED: 50, DENIED: 10}


def test_an_unknown_name_is_limited_like_an_account(name, attack):
    assert attack([f"no-{name}", f"NO-{name}"] * 30) == {REJECTED: 50, DENIED: 10}


def test_a_name_that_equals_an_id_has_its_own_limit(user, name, attack):
    assert attack([name.removeprefix("user")] * 51) == {REJECTED: 50, DENIED: 1}
    assert user.log_in(RIGHT, name) == WELCOME


def test_right_passwords_do_not_count(user, name):
    assert user.repeat(60, RIGHT, name) == [WELCOME] * 60


def test_the_limits_of_an_address_still_apply(user, name):
    assert user.repeat(6, WRONG, name) == [REJECTED] * 5 + [DENIED]


def test_without_redis_each_of_two_processes_compares_50(hook, new_user, name, outage, compared):
    for _ in range(60):
        new_user(hook).repeat(2, WRONG, name)
    assert len(compared) == 100
