"""The plans example, with four workers on PostgreSQL, or on a Redis server whose clock the test sets."""

import json
import shutil
import sqlite3
import sys
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest
import redis_server
from serving import PATIENCE_S, Answer, serve, until

import ratelimit

EXAMPLE = Path(__file__).parents[4] / "examples/plans"


class Deployment:
    """The database and the workers. Each worker has its own port, so that all of them get requests."""

    def __init__(self, stack: ExitStack, directory: Path, store: str) -> None:
        self.directory = directory
        self.sql((EXAMPLE / "schema.sql").read_text(encoding="utf-8"))
        environment = {"DATABASE": str(directory / "plans.db"), "LIMITS": store}
        command = ["gunicorn", "--bind", "127.0.0.1:PORT", "--no-control-socket", "plans:app"]
        self.workers = [stack.enter_context(serve(command, "/", EXAMPLE, **environment)) for _ in range(4)]

    def sql(self, statements: str) -> None:
        with closing(sqlite3.connect(self.directory / "plans.db", timeout=PATIENCE_S)) as database:
            database.executescript(f"PRAGMA synchronous = OFF; {statements}")

    def get(self, path: str, worker: int = 0) -> Answer:
        return self.workers[worker % 4].ask(path, x_api_key="key-of-acme")

    def statuses(self, requests: int) -> Counter[int]:
        with ThreadPoolExecutor(4) as pool:
            return Counter(pool.map(lambda number: self.get("/items", number).status, range(requests)))

    def usage(self) -> Any:
        """Returns the usage, on which all workers must agree."""
        [body] = {self.get("/usage", worker).body for worker in range(4)}
        return json.loads(body)


class OnRedis(Deployment):
    """A deployment with its own Redis server."""

    def __init__(self, stack: ExitStack, directory: Path) -> None:
        self.directory = directory
        self.set_time("2032-02-29T23:00")
        super().__init__(stack, directory, self._start_redis(stack))

    def _start_redis(self, stack: ExitStack) -> str:
        environment = redis_server.stopped_clock(self.directory / "clock")
        self.redis = stack.enter_context(redis_server.running(environment=environment))
        return self.redis.url

    def set_time(self, utc: str) -> None:
        redis_server.set_clock(self.directory / "clock", int(datetime.fromisoformat(f"{utc}+00:00").timestamp()))


@pytest.fixture
def api(tmp_path: Path) -> Iterator[OnRedis]:
    if sys.platform != "linux":
        pytest.skip("NOT RUN: setting the clock of Redis needs Linux")
    if not (shutil.which("redis-server") and shutil.which("cc")):
        pytest.skip("NOT RUN: setting the clock of Redis needs redis-server and cc")
    with ExitStack() as stack:
        yield OnRedis(stack, tmp_path)


def test_four_workers_share_a_quota_across_an_upgrade_and_the_end_of_a_month(api: OnRedis) -> None:
    api.sql("UPDATE plans SET per_month = CASE name WHEN 'free' THEN 20 ELSE 50 END")
    for path in ("/items", "/usage"):
        assert api.workers[0].ask(path).status == 401
        assert api.workers[0].ask(path, x_api_key="unknown").status == 401

    first = api.get("/items")
    assert first.headers["ratelimit-policy"] == '"rate";q=60;w=60, "quota";q=20'
    assert api.statuses(39) == {200: 19, 429: 20}
    assert 3590 <= int(api.get("/items").headers["retry-after"]) <= 3600
    assert api.usage() == {"plan": "free", "limit": 20, "used": 20, "reset_after": 3600}

    api.set_time("2032-02-29T23:59:59")
    api.sql("UPDATE customers SET plan = 'pro'")
    assert api.statuses(40) == {200: 30, 429: 10}
    assert api.usage() == {"plan": "pro", "limit": 50, "used": 50, "reset_after": 1}

    api.set_time("2032-03-01T00:00")
    assert api.usage() == {"plan": "pro", "limit": 50, "used": 0, "reset_after": 31 * 86_400}
    for worker in range(4):
        # The clock has jumped, so the worker still has February's denial cached.
        until(lambda: api.get("/items", worker).status == 200)  # noqa: B023
    assert api.statuses(60) == {200: 46, 429: 14}

    api.sql("UPDATE plans SET per_minute = 52, per_month = 100")
    until(lambda: api.get("/items").status == 200)
    assert [api.get("/items").status for _ in range(3)] == [200, 429, 429]
    assert api.usage()["used"] == 52

    api.redis.kill()
    assert api.get("/usage").status == 503


@pytest.mark.postgres
def test_four_workers_share_an_exact_quota_in_postgresql(postgres: Any, tmp_path: Path) -> None:
    with ExitStack() as stack:
        api = Deployment(stack, tmp_path, postgres.url)
        api.sql("UPDATE plans SET per_month = CASE name WHEN 'free' THEN 20 ELSE 50 END")
        # On a busy machine, a worker that is still connecting would use its local fallback.
        until(lambda: all(api.get("/usage", worker).status == 200 for worker in range(4)))
        assert api.statuses(40) == {200: 20, 429: 20}

        api.sql("UPDATE customers SET plan = 'pro'")
        assert api.statuses(40) == {200: 30, 429: 10}
        observer = ratelimit.shared("1000/month", name="quota", store=postgres.url)
        observer.ready(PATIENCE_S)
        assert observer.usage("acme")[0].used == 50


def test_the_example_is_short() -> None:
    assert len((EXAMPLE / "plans.py").read_text(encoding="utf-8").splitlines()) <= 60
