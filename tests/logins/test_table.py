"""One table for every example that takes a permit before the password check, and refunds it after a success."""

from dataclasses import replace

import pytest
from guides import block
from hooks import TWO_CALLS
from passwords import RIGHT, WRONG
from programs import example
from users import DENIED, REJECTED, WELCOME, each_of

every_hook = each_of(TWO_CALLS)
# The other hooks get their limiters and keys from one of these.
COPIES = "fastapi fastapi-escalation flask-example no-framework django-admin express fastify hono go java axum"
every_copy = each_of({name: TWO_CALLS[name] for name in COPIES.split()})
WITHOUT_NFKC = ("go", "axum")
# NFKC sorts such marks in quadratic time.
HUGE_NAME = "a" + "\u0301" * 10_000 + "\u0316" * 10_000


@every_hook
def test_the_check_of_the_guide_passes_and_a_colleague_gets_in(user, compared):
    assert user.repeat(20, RIGHT) == [WELCOME] * 20
    assert user.repeat(20, WRONG) == [REJECTED] * 5 + [DENIED] * 15
    assert user.log_in(RIGHT) == DENIED
    assert compared == [RIGHT] * 20 + [WRONG] * 5
    assert user.log_in(RIGHT, "eve") == WELCOME


@every_hook
def test_of_50_guesses_at_once_5_are_compared(hook, user, new_user, compared):
    assert user.at_once(50, WRONG) == [DENIED] * 45 + [REJECTED] * 5
    assert user.log_in(RIGHT) == DENIED
    assert compared == [WRONG] * 5
    assert new_user(hook).log_in(RIGHT) == WELCOME


@every_hook
def test_right_passwords_between_the_guesses_erase_none(hook, user, compared):
    mixed = [WRONG, RIGHT] * 6
    if hook.batch:
        user.send(*hook.batch("ada", mixed))
        assert 0 < compared.count(WRONG) <= 5
    for password in mixed:
        user.log_in(password)
    assert compared.count(WRONG) == 5


@every_hook
def test_another_account_with_the_same_key_neither_erases_guesses_nor_adds_any(user, compared):
    assert user.repeat(4, WRONG) == [REJECTED] * 4
    assert user.log_in(RIGHT, "ADA") == WELCOME
    assert [user.log_in(WRONG, name) for name in ("ada", "ada", "Ada ")] == [REJECTED, DENIED, DENIED]


@each_of({name: TWO_CALLS[name] for name in COPIES.split() if name not in WITHOUT_NFKC})
def test_a_name_in_full_width_letters_has_no_guesses_of_its_own(user):
    assert user.repeat(5, WRONG) == [REJECTED] * 5
    assert user.log_in(WRONG, "\uff41da") == DENIED


@pytest.mark.parametrize(
    "source",
    [
        block("login.md", "Limit failed logins", "python"),
        block("login.md", "Limit failed logins", "js"),
        example("login/LoginServlet.java"),
        *map(example, ["django-lockout/lockout.py", "flask/app.py", "python-login/login.py"]),
        *map(example, ["fastify/server.js", "hono/server.js", "escalating-lockout/escalation.py"]),
    ],
    ids=["python", "js", "java", "django", "flask", "no-framework", "fastify", "hono", "escalation"],
)
def test_a_name_is_bounded_before_it_is_normalized(source):
    """Only the time would show it in a response."""
    assert source.index("> 256") < source.index("NFKC")


@every_copy
def test_an_address_has_20_guesses_for_all_accounts(user, compared):
    assert [user.log_in(WRONG, f"user{number}") for number in range(21)] == [REJECTED] * 20 + [DENIED]
    assert len(compared) == 20


@every_hook
def test_an_invalid_name_is_rejected_without_a_comparison(hook, user, compared):
    names = ["a" * 257, HUGE_NAME]
    # Go's form has an empty string for a missing name.
    if hook is not TWO_CALLS["go"]:
        names += [None, ["ada"]]
    assert [user.log_in(RIGHT, name) for name in names] == [REJECTED] * len(names)
    assert compared == []


@each_of({name: replace(hook, is_behind_proxy=True) for name, hook in TWO_CALLS.items() if hook.is_compiled})
def test_clients_behind_a_proxy_have_their_own_limits(hook, user, new_user):
    assert user.repeat(6, WRONG) == [REJECTED] * 5 + [DENIED]
    assert new_user(hook).log_in(RIGHT) == WELCOME


@every_hook
def test_without_redis_each_of_two_processes_compares_5_more(user, outage, compared):
    assert user.repeat(12, RIGHT) == [WELCOME] * 12
    assert user.repeat(14, WRONG) == [REJECTED] * 10 + [DENIED] * 4
    assert user.repeat(2, RIGHT) == [DENIED] * 2
    assert compared.count(WRONG) == 10
