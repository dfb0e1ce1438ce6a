"""The examples of plans and lockouts hold with several processes and Redis."""

import sqlite3
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import pytest
from conftest import Redis
from serving import PATIENCE_S, Server, serve

EXAMPLES = Path(__file__).parents[3] / "examples"


@contextmanager
def two_servers(folder: str, app: str, **environment: str) -> Iterator[list[Server]]:
    """Each has a port of its own, so that both get requests for certain."""
    command = ["gunicorn", "--bind", "127.0.0.1:PORT", "--no-control-socket", app]
    with ExitStack() as stack:
        yield [stack.enter_context(serve(command, "/", EXAMPLES / folder, **environment)) for _ in range(2)]


@pytest.mark.parametrize("program", ["plans/plans.py", "django-lockout/lockout.py"])
def test_an_example_is_short(program: str) -> None:
    assert len((EXAMPLES / program).read_text(encoding="utf-8").splitlines()) <= 40


def test_a_plan_changes_under_load_and_the_total_is_exact(redis: Redis, tmp_path: Path) -> None:
    def write(statements: str) -> None:
        with closing(sqlite3.connect(tmp_path / "plans.db", PATIENCE_S)) as database:
            database.executescript(f"PRAGMA synchronous = OFF; {statements}")

    def ask(number: int) -> int:
        return servers[number % 2].ask("/items", x_api_key="ada").status

    def client(number: int) -> list[int]:
        before = [ask(number) for _ in range(15)]
        if number > 0:
            return before + [ask(number) for _ in range(15)]
        write("UPDATE plans SET limits = 'sliding 120/day'")
        return before + [ask(more) for more in range(120)]

    write("CREATE TABLE plans (api_key, limits); INSERT INTO plans VALUES ('ada', 'sliding 50/day')")
    environment = {"DATABASE": str(tmp_path / "plans.db"), "REDIS_URL": f"{redis.url}/1"}
    with two_servers("plans", "plans:app", **environment) as servers, ThreadPoolExecutor(4) as pool:
        assert Counter(status for got in pool.map(client, range(4)) for status in got) == {200: 120, 429: 105}
        write("UPDATE plans SET limits = 'sliding 40/day'")
        lowered = servers[0].ask("/items", x_api_key="ada")
        assert (lowered.status, lowered.headers["ratelimit-policy"]) == (429, '"api";q=40;w=86400')
        assert servers[1].ask("/items", x_api_key="made-up").status == 401


def test_a_login_locks_after_five_failures(redis: Redis) -> None:
    right, wrong = b"name=ada&password=correct horse", b"name=ada&password=wrong"
    with two_servers("django-lockout", "lockout:app", REDIS_URL=f"{redis.url}/2") as servers:
        forms = [right] * 6 + [wrong] * 6 + [right, b"name=bob"]
        answers = [servers[number % 2].ask("/login", "POST", form) for number, form in enumerate(forms)]
    assert [answer.status for answer in answers] == [200] * 6 + [401] * 5 + [429, 429, 401]
    # Longer than the window.
    assert all(600 < int(answer.headers["retry-after"]) <= 900 for answer in answers[11:13])
