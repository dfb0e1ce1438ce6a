"""The programs in the folder `examples` do what they say."""

import subprocess
import sys
import time
from pathlib import Path

import pytest

EXAMPLES = Path(__file__).parents[2] / "examples"


def run(program: str, *arguments: object) -> list[str]:
    command = [sys.executable, str(EXAMPLES / program), *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


def test_counts_in_sqlite_go_on_in_the_next_process(tmp_path: Path) -> None:
    # Not around the end of a window.
    time.sleep(max(0, 10 - 60 + time.time() % 60))
    assert run("own-store-python/in_sqlite.py", tmp_path / "counts.db") == [
        *(f"allowed, {left} left" for left in (4, 3, 2, 1, 0)),
        *["denied, 0 left"] * 2,
    ]
    assert run("own-store-python/in_sqlite.py", tmp_path / "counts.db") == ["denied, 0 left"] * 7


def test_counts_in_postgres(postgres) -> None:
    time.sleep(max(0, 10 - 60 + time.time() % 60))
    said = [run("own-store-python/in_postgres.py", postgres.url) for _ in range(2)]
    assert said == [["5 of 7 logins are allowed"], ["0 of 7 logins are allowed"]]


@pytest.mark.usefixtures("redis")  # Only to be listed as not run where there is no Redis.
def test_workers_with_redis_allow_one_limit_together() -> None:
    lines = run("shared-workers/demo.py")
    assert len(lines) == 4
    assert lines[-1] == "together: 100 allowed. The limit is 100"
