"""The plans guide's program during a rolling deploy: an old and a new process serve one customer on one Redis."""

import json
import subprocess
import sys
import uuid
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import manual
import pytest
from conftest import Redis

SERVE = """
import json, sys
from fastapi.testclient import TestClient

client = TestClient(app, headers={"x-api-key": "key-of-acme"})
for _ in sys.stdin:
    status = client.get("/api").status_code
    used = [client.get("/usage").json()["used"], rate.usage("acme")[0].used]
    print(json.dumps([status, used]), flush=True)
"""
DAILY = """
daily = ratelimit.shared("100/365d", name="daily", store=REDIS)
by_day = RateLimit(lambda request: daily.with_limits("2/365d"), key=lambda request: request.state.user)
metered.insert(-1, by_day.fastapi())
"""

Worker = Callable[[], Any]
Start = Callable[..., Worker]


def changed(program: str, old: str, new: str) -> str:
    assert old in program
    return program.replace(old, new)


@pytest.fixture
def start(redis: Redis, tmp_path: Path) -> Iterator[Start]:
    """Starts a process with a plan. Calling it sends a request, and returns the status and the usage of both limits."""
    customer = uuid.uuid4().hex

    def start(per_minute: int, per_month: int, added_limit: str = "") -> Worker:
        program = manual.page("docs/guides/plans.md").program("python") + SERVE
        program = changed(program, "600, 100_000", f"{per_minute}, {per_month}")
        program = changed(program, '@app.get("/api"', f'{added_limit}\n@app.get("/api"')
        program = changed(program, "/minute", "/366d")  # Redis has its own clock, so the windows are long.
        program = changed(program, '"acme"', repr(customer)).replace("redis://localhost:6379", redis.url)
        pipes: Any = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        process = stack.enter_context(subprocess.Popen([sys.executable, "-c", program], cwd=tmp_path, **pipes))

        def request() -> Any:
            print(file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())

        return request

    with ExitStack() as stack:
        yield start


@pytest.mark.parametrize(
    ("old_plan", "new_plan", "expected"),
    [
        pytest.param((5, 100), (7, 100), [3, 3, 1], id="raising the rate"),
        pytest.param((100, 5), (100, 7), [3, 3, 1], id="raising the quota"),
        pytest.param((8, 8), (8, 8, DAILY), [3, 2, 3], id="adding a limit"),
    ],
)
def test_usage_stays_and_no_limit_exceeds_its_higher_number(
    start: Start, old_plan: Any, new_plan: Any, expected: list[int]
) -> None:
    old, new = start(*old_plan), start(*new_plan)
    served = dict.fromkeys(["before", "by new", "by old"], 0)
    for phase, worker in [("before", old)] * 3 + [("by new", new), ("by old", old)] * 6:
        status, used = worker()
        assert status in (200, 429)
        served[phase] += status == 200
        assert used == [sum(served.values())] * 2
    assert list(served.values()) == expected
