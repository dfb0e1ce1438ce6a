"""The lockout example holds with several processes and Redis."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
from conftest import Redis
from serving import Server, serve

EXAMPLES = Path(__file__).parents[4] / "examples"


@contextmanager
def two_servers(folder: str, app: str, **environment: str) -> Iterator[list[Server]]:
    """Each has a port of its own, so that both get requests for certain."""
    command = ["gunicorn", "--bind", "127.0.0.1:PORT", "--no-control-socket", app]
    with ExitStack() as stack:
        yield [stack.enter_context(serve(command, "/", EXAMPLES / folder, **environment)) for _ in range(2)]


@pytest.mark.parametrize(("program", "lines"), [("plans/plans.py", 60), ("django-lockout/lockout.py", 40)])
def test_an_example_is_short(program: str, lines: int) -> None:
    assert len((EXAMPLES / program).read_text(encoding="utf-8").splitlines()) <= lines


def test_a_login_locks_after_five_failures(redis: Redis) -> None:
    right, wrong = b"name=ada&password=correct horse", b"name=ada&password=wrong"
    with two_servers("django-lockout", "lockout:app", REDIS_URL=f"{redis.url}/2") as servers:
        forms = [right] * 6 + [wrong] * 6 + [right.replace(b"ada", b"%EF%BD%81da+"), b"name=bob"]
        answers = [servers[number % 2].ask("/login", "POST", form) for number, form in enumerate(forms)]
    assert [answer.status for answer in answers] == [200] * 6 + [401] * 5 + [429, 429, 401]
    # Longer than the window.
    assert all(600 < int(answer.headers["retry-after"]) <= 900 for answer in answers[11:13])
