"""The programs in the folder `examples` do what they say."""

import subprocess
import sys
from pathlib import Path

import pytest
from conftest import stay_in_one_minute

EXAMPLES = Path(__file__).parents[3] / "examples"


def run(program: str, *arguments: object) -> list[str]:
    command = [sys.executable, str(EXAMPLES / program), *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


@pytest.mark.slow
def test_counts_in_sqlite_go_on_in_the_next_process(tmp_path: Path) -> None:
    stay_in_one_minute(10)
    assert run("own-store-python/in_sqlite.py", tmp_path / "counts.db") == [
        *(f"allowed, {left} left" for left in (4, 3, 2, 1, 0)),
        *["denied, 0 left"] * 2,
    ]
    assert run("own-store-python/in_sqlite.py", tmp_path / "counts.db") == ["denied, 0 left"] * 7


def test_counts_in_postgres(postgres) -> None:
    stay_in_one_minute(10)
    said = [run("own-store-python/in_postgres.py", postgres.url) for _ in range(2)]
    assert said == [["5 of 7 logins are allowed"], ["0 of 7 logins are allowed"]]


@pytest.mark.usefixtures("redis")  # Only to be listed as not run where there is no Redis.
@pytest.mark.slow
def test_workers_with_redis_allow_one_limit_together() -> None:
    lines = run("shared-workers/demo.py")
    assert len(lines) == 4
    assert lines[-1] == "together: 100 allowed. The limit is 100"
