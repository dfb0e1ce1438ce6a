"""The guide's lockout, queue and middleware keep their stated bounds."""

import subprocess
from dataclasses import replace

import pytest
from guides import block, changed
from hooks import ALL_METHODS, EVERY_ATTEMPT, REFUNDING, TWO_CALLS, TWO_LIMITS
from passwords import RIGHT, WRONG
from programs import NAME_IN_OUTAGE
from tools import TARGET
from users import DENIED, REJECTED, WELCOME, each_of

WINDOW_S, LOCKOUT_S = 600, 900


def two_calls(*names):
    return each_of({name: TWO_CALLS[name] for name in names})


@two_calls("fastapi-lockout", "express-lockout", "django-loginview")
def test_a_lockout_outlasts_the_window_until_the_cli_ends_it(user, redis):
    # The last login goes to the other process, which has no cached denial.
    assert user.repeat(6, WRONG) == [REJECTED] * 5 + [DENIED]
    assert WINDOW_S < user.retry_after_s <= LOCKOUT_S
    deployed = {"ratelimit ": f"{TARGET}/debug/ratelimit ", "203.0.113.9": user.address}
    command = changed(block("login.md", "Lock out", "sh"), deployed | {"redis://localhost:6379": redis.url})
    subprocess.run(command, shell=True, check=True)
    assert user.log_in(RIGHT) == WELCOME


@two_calls("fastapi-lockout", "express-lockout")
def test_without_a_queue_ten_right_passwords_at_once_start_a_lockout(user):
    assert user.at_once(10, RIGHT) == [DENIED] * 5 + [WELCOME] * 5
    assert user.log_in(RIGHT) == DENIED
    assert user.retry_after_s > WINDOW_S


@two_calls("fastapi-queue", "fastapi-async-queue", "express-queue", "drf-basic")
def test_with_a_queue_all_ten_pass(user):
    assert user.at_once(10, RIGHT) == [WELCOME] * 10


@two_calls("flask-httpauth")
def test_a_challenge_is_no_failure(hook, user):
    assert [user.send(hook.path, ({}, "")) for _ in range(25)] == [REJECTED] * 25
    assert user.log_in(RIGHT) == WELCOME


@each_of({"authjs": replace(TWO_CALLS["authjs"], path="/auth/callback/user?callbackUrl=/welcome")})
def test_with_the_account_limit_only_a_denial_and_a_bad_name_become_failed_sign_ins(user):
    def target(password, name):
        user.log_in(password, name)
        return user.last_text.partition("/auth/")[2]

    assert user.log_in(RIGHT, "grace") == WELCOME
    assert target(RIGHT, NAME_IN_OUTAGE) == "error?error=Configuration"
    assert target(RIGHT, "a" * 257) == "signin?error=CredentialsSignin&code=bad_name"
    assert user.repeat(5, WRONG, "grace") == [REJECTED] * 5
    assert target(RIGHT, "grace") == "signin?error=CredentialsSignin&code=rate_limited"


@each_of(EVERY_ATTEMPT)
def test_middleware_counts_30_attempts(hook, user, new_user, compared):
    assert user.repeat(20, RIGHT) == [WELCOME] * 20
    assert user.repeat(12, WRONG) == [REJECTED] * 10 + [DENIED] * 2
    assert user.log_in(RIGHT) == DENIED
    assert len(compared) == 30
    assert new_user(hook).log_in(RIGHT) == WELCOME


@each_of(REFUNDING)
def test_middleware_with_a_refund_counts_30_failures(user, compared):
    assert user.repeat(32, RIGHT) == [WELCOME] * 32
    # Express refunds after the response, so the last success may count a moment longer.
    user.repeat(35, WRONG)
    assert user.log_in(RIGHT) == DENIED
    assert compared.count(WRONG) == 30


@each_of(ALL_METHODS)
def test_forged_preflights_get_30_guesses_at_a_route_for_all_methods_and_lock_nobody_out(hook, user, compared):
    link = hook.path.replace("/api", "/link")
    user.forge_preflights(35, link, WRONG)
    assert user.forge_preflights(1, link, RIGHT) == [REJECTED]
    assert compared == [WRONG] * 30
    assert user.log_in(RIGHT) == WELCOME


def mails_sent(user, count):
    sent = 0
    for _ in range(count):
        user.send(user.hook.path.replace("/api", "/mail"), ({}, ""))
        sent += "sent" in user.last_text
    return sent


@each_of(TWO_LIMITS)
def test_two_limits_on_a_router_refund_only_the_login(user, compared):
    assert mails_sent(user, 35) == 30
    assert user.repeat(32, RIGHT) == [WELCOME] * 32
    user.repeat(35, WRONG)
    assert user.log_in(RIGHT) == DENIED
    assert compared.count(WRONG) == 30


@each_of({"express4": TWO_LIMITS["express4"]})
@pytest.mark.parametrize("spelling", ["//api", "/api/", "/API"])
def test_another_spelling_of_the_login_meets_the_limit_of_the_login(hook, user, compared, spelling):
    for _ in range(35):
        user.send(hook.path.replace("/api", spelling), hook.encode("ada", WRONG))
    assert len(compared) == 30
    assert user.log_in(WRONG) == DENIED


@each_of({name: TWO_LIMITS[name] for name in ("express", "express4")})
def test_two_trailing_slashes_do_not_double_the_guesses(hook, user, compared):
    for _ in range(35):
        user.send(f"{hook.path}//", hook.encode("ada", WRONG))
    assert len(compared) == 30
    user.repeat(35, WRONG)
    assert len(compared) == 30


@each_of(TWO_LIMITS)
def test_without_redis_both_limits_hold_in_each_of_two_processes(user, outage, compared):
    assert mails_sent(user, 65) == 60
    user.repeat(65, WRONG)
    assert len(compared) == 60
