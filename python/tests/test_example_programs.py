"""The programs in the folder `examples` do what they say."""

import http.server
import subprocess
import sys
import threading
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


def test_counts_in_postgres(postgres: str) -> None:
    time.sleep(max(0, 10 - 60 + time.time() % 60))
    said = [run("own-store-python/in_postgres.py", postgres) for _ in range(2)]
    assert said == [["5 of 7 logins are allowed"], ["0 of 7 logins are allowed"]]


@pytest.mark.usefixtures("redis")  # Only to be listed as not run where there is no Redis.
def test_workers_with_redis_allow_one_limit_together() -> None:
    lines = run("shared-workers/demo.py")
    assert len(lines) == 4
    assert lines[-1] == "together: 100 allowed. The limit is 100"


def test_an_api_is_called_no_faster_than_its_limit() -> None:
    times = []

    class Api(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            times.append(time.monotonic())
            self.send_response(200)
            self.send_header("content-length", "0")
            self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Api) as server:
        threading.Thread(target=server.serve_forever).start()
        urls = [f"http://127.0.0.1:{server.server_port}/{number}" for number in range(60)]
        lines = run("pacing/fetch.py", *urls)
        server.shutdown()
    assert lines == [f"200 {url}" for url in urls]
    # 10 at once, and 50 more at 20 a second. On a busy machine the first ones arrive late.
    assert times[-1] - times[0] > 1.25
