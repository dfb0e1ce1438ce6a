"""The plans example, with four workers on a Redis server whose clock the test sets."""

import json
import os
import shutil
import sqlite3
import struct
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest
from conftest import free_port
from serving import HERE, PATIENCE_S, Answer, serve, until

import ratelimit

EXAMPLE = Path(__file__).parents[3] / "examples/plans"


class Deployment:
    """The database, Redis and the workers. Each worker has its own port, so that all of them get requests."""

    def __init__(self, stack: ExitStack, directory: Path) -> None:
        self.directory = directory
        self.sql((EXAMPLE / "schema.sql").read_text(encoding="utf-8"))
        self.set_time("2032-02-29T23:00")
        environment = {"DATABASE": str(directory / "plans.db"), "REDIS_URL": self._start_redis(stack)}
        command = ["gunicorn", "--bind", "127.0.0.1:PORT", "--no-control-socket", "plans:app"]
        self.workers = [stack.enter_context(serve(command, "/", EXAMPLE, **environment)) for _ in range(4)]

    def _start_redis(self, stack: ExitStack) -> str:
        library, port = self.directory / "clock.so", free_port()
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, HERE / "stopped_clock.c"], check=True)
        command = ["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--save", ""]
        environment = os.environ | {"LD_PRELOAD": str(library), "CLOCK_FILE": str(self.directory / "clock")}
        self.redis = subprocess.Popen(command, cwd=self.directory, env=environment, stdout=subprocess.DEVNULL)
        stack.enter_context(self.redis)
        stack.callback(self.redis.kill)
        url = f"redis://127.0.0.1:{port}"
        ratelimit.shared("1/day", name="probe", store=url).ready(PATIENCE_S)
        return url

    def set_time(self, utc: str) -> None:
        written = self.directory / "next-clock"
        written.write_bytes(struct.pack("q", int(datetime.fromisoformat(f"{utc}+00:00").timestamp())))
        written.replace(self.directory / "clock")

    def sql(self, statements: str) -> None:
        with closing(sqlite3.connect(self.directory / "plans.db", PATIENCE_S)) as database:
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


@pytest.fixture
def api(tmp_path: Path) -> Iterator[Deployment]:
    if sys.platform != "linux":
        pytest.skip("NOT RUN: setting the clock of Redis needs Linux")
    if not (shutil.which("redis-server") and shutil.which("cc")):
        pytest.skip("NOT RUN: setting the clock of Redis needs redis-server and cc")
    with ExitStack() as stack:
        yield Deployment(stack, tmp_path)


def test_four_workers_share_a_quota_across_an_upgrade_and_the_end_of_a_month(api: Deployment) -> None:
    api.sql("UPDATE plans SET per_month = CASE name WHEN 'free' THEN 20 ELSE 50 END")
    assert api.workers[0].ask("/usage", x_api_key="unknown").status == 401

    first = api.get("/items")
    assert first.headers["ratelimit-policy"] == '"minute";q=60;w=60, "month";q=20'
    assert api.statuses(39) == {200: 19, 429: 20}
    assert 3590 <= int(api.get("/items").headers["retry-after"]) <= 3600
    assert api.usage() == {
        "plan": "free",
        "minute": {"limit": 60, "used": 20, "remaining": 40, "reset_after": 60},
        "month": {"limit": 20, "used": 20, "remaining": 0, "reset_after": 3600},
    }

    api.set_time("2032-02-29T23:59:59")
    api.sql("UPDATE customers SET plan = 'pro'")
    assert api.statuses(40) == {200: 30, 429: 10}
    assert api.usage()["month"] == {"limit": 50, "used": 50, "remaining": 0, "reset_after": 1}

    api.set_time("2032-03-01T00:00")
    assert api.usage()["month"] == {"limit": 50, "used": 0, "remaining": 50, "reset_after": 31 * 86_400}
    for worker in range(4):
        # The clock has jumped, so the worker still has February's denial cached.
        until(lambda: api.get("/items", worker).status == 200)  # noqa: B023
    assert api.statuses(60) == {200: 46, 429: 14}

    api.redis.kill()
    api.redis.wait()
    assert api.get("/usage").status == 503
