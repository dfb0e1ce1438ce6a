"""Retries during an outage of the user database lock nobody out, if the login queries before it takes its permit."""

import pytest
from guides import block, changed
from passwords import RIGHT, WRONG
from programs import GUIDE, inline, python_example
from ratelimit import RateLimited
from ratelimit.testing import clear_limits
from sqlalchemy import create_engine, text
from sqlalchemy.exc import InvalidRequestError, OperationalError
from sqlalchemy.exc import TimeoutError as PoolTimeout
from sqlalchemy.orm import Session

SECTION = "When your user database is down"
ADDRESS = "192.0.2.1"
RETRIES = 25


@pytest.fixture
def engine(tmp_path):
    """A database whose queries fail until `recover`. As in a burst, a request finds no second connection."""
    engine = create_engine(f"sqlite:///{tmp_path}/users", pool_size=1, max_overflow=0, pool_timeout=0)
    yield engine
    engine.dispose()
    clear_limits()


def recover(engine):
    with engine.begin() as connection:
        connection.execute(
            text("CREATE TABLE users AS SELECT 'ada' AS name, :password AS password"), {"password": RIGHT}
        )


def guide(engine, *, with_query):
    """Runs the guide, with a password check in a transaction of the request's session."""
    code = changed(block(GUIDE, "Limit failed logins", "python"), {"redis://localhost:6379": "memory://"})
    code += python_example("login_queue.py") + python_example("account_limit.py")
    if with_query:
        [query] = inline(SECTION, "SELECT")
        probe = f"    with Session(engine) as own:\n        own.execute(text({query!r}))\n"
        code = changed(code, {"-> AllDecisions:\n": f"-> AllDecisions:\n{probe}"})
    names = {"engine": engine, "Session": Session, "text": text}
    exec(code, names)

    def is_valid(name, password):
        with Session(engine) as session, session.begin():
            return session.scalar(text("SELECT password FROM users WHERE name = :name"), {"name": name}) == password

    names["is_valid"] = is_valid
    return names


@pytest.mark.parametrize("function", ["is_valid_in_turn", "is_valid_for_user"])
def test_with_the_query_a_user_logs_in_after_the_outage(engine, function):
    log_in = guide(engine, with_query=True)[function]
    for _ in range(RETRIES):
        with pytest.raises(OperationalError):
            log_in(ADDRESS, "ada", RIGHT)
    recover(engine)
    assert log_in(ADDRESS, "ada", RIGHT)
    assert [log_in(ADDRESS, "ada", WRONG) for _ in range(5)] == [False] * 5
    with pytest.raises(RateLimited):
        log_in(ADDRESS, "ada", RIGHT)


def test_without_the_query_five_errors_lock_a_user_out(engine):
    log_in = guide(engine, with_query=False)["is_valid_in_turn"]
    for _ in range(5):
        with pytest.raises(OperationalError):
            log_in(ADDRESS, "ada", RIGHT)
    recover(engine)
    with pytest.raises(RateLimited):
        log_in(ADDRESS, "ada", RIGHT)


def test_a_request_that_has_a_connection_must_query_on_that(engine):
    recover(engine)
    [query] = inline(SECTION, "SELECT")
    with Session(engine) as session:
        session.execute(text("SELECT 'an earlier query'"))
        assert session.scalar(text(query)) == 1
        with Session(engine) as own, pytest.raises(PoolTimeout):
            own.execute(text(query))


def test_before_a_transaction_the_query_needs_its_own_session(engine):
    recover(engine)
    [query], [begin] = inline(SECTION, "SELECT"), inline(SECTION, "session.")
    with Session(engine) as session:
        session.execute(text(query))
        with pytest.raises(InvalidRequestError, match="already begun"):
            eval(begin)
