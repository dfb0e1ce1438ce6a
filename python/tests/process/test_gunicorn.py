"""A real server that forks: gunicorn, with and without loading the program before it starts its workers."""

import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple
from urllib.request import urlopen

import manual
import pytest
from conftest import free_port

pytestmark = pytest.mark.slow

PROGRAM = """
import json, os
import ratelimit

limiter = {limiter}
limiter.check("start")

def app(environ, start_response):
    decision = limiter.check(environ["PATH_INFO"][1:])
    answer = json.dumps([os.getpid(), decision.remaining, decision.degraded]).encode()
    start_response("200 OK", [("Content-Type", "application/json"), ("Content-Length", str(len(answer)))])
    return [answer]
"""
LIMIT = 100_000
PATIENCE = 60


class Answer(NamedTuple):
    worker: int
    remaining: int
    degraded: bool


@contextmanager
def gunicorn(
    folder: Path, limiter: str, *options: str, program: str = PROGRAM
) -> Iterator[tuple[int, subprocess.Popen[bytes]]]:
    """Runs the program with two workers on a free port. What it says goes to the file `log`."""
    (folder / "service.py").write_text(program.format(limiter=limiter), encoding="utf-8")
    with socket.create_server(("127.0.0.1", 0)) as listener, (folder / "log").open("w") as log:
        port, number = listener.getsockname()[1], listener.fileno()
        command = [sys.executable, "-m", "gunicorn", "--no-control-socket", "--workers=2", f"--bind=fd://{number}"]
        command += [*options, "service:app"]
        running = subprocess.Popen(command, cwd=folder, stderr=log, pass_fds=[number], start_new_session=True)
    try:
        yield port, running
    finally:
        with suppress(ProcessLookupError):
            os.killpg(running.pid, signal.SIGKILL)
        running.wait()
        sys.stderr.write((folder / "log").read_text())


def ask(port: int, key: str) -> Answer:
    with urlopen(f"http://127.0.0.1:{port}/{key}", timeout=PATIENCE) as response:
        return Answer(*json.load(response))


def ask_both_workers(port: int, key: str) -> list[Answer]:
    answers, end = [ask(port, key) for _ in range(10)], time.monotonic() + PATIENCE
    while len({answer.worker for answer in answers}) < 2:
        assert time.monotonic() < end, "only one worker answers"
        time.sleep(0.005)
        answers.append(ask(port, key))
    return answers


def wait_for_end(worker: int) -> None:
    end = time.monotonic() + PATIENCE
    with suppress(ProcessLookupError):
        while True:
            os.kill(worker, 0)
            assert time.monotonic() < end, "the worker does not end"
            time.sleep(0.02)


def test_gunicorn_workers_count_separately_and_warn_once(tmp_path: Path) -> None:
    with gunicorn(tmp_path, f"ratelimit.Limiter('sliding {LIMIT}/day')", "--preload") as (port, _):
        answers = ask_both_workers(port, "start")
    for worker in {answer.worker for answer in answers}:
        taken = [LIMIT - answer.remaining for answer in answers if answer.worker == worker]
        # One permit was taken before the fork.
        assert taken == list(range(2, len(taken) + 2))
    assert (tmp_path / "log").read_text().count("the process has forked since the limiter was created") == 2


@pytest.mark.parametrize("loading", [["--preload"], []], ids=["preload", "no preload"])
@pytest.mark.parametrize("workers", ["sync", "gevent"])
@pytest.mark.parametrize("store", ["cluster", "redis", *["folder"] * (sys.platform == "linux")])
def test_workers_share_a_limit_that_outlasts_a_reload(
    store: str, workers: str, loading: list[str], tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    if store == "cluster":
        listen = f"127.0.0.1:{free_port()}"
        address = f"cluster://?listen={listen}"
        if not loading:
            # HUP ends all workers at once, so the master keeps the counts, as docs/reference/cluster.md advises.
            hook = (manual.ROOT / "examples/cluster-shutdown/gunicorn_conf.py").read_text()
            (tmp_path / "gunicorn.conf.py").write_text(hook.replace("127.0.0.1:7946", listen))
    else:
        address = request.getfixturevalue("redis").url if store == "redis" else (tmp_path / "limits").as_uri()
    limiter = f"ratelimit.shared('sliding {LIMIT}/day', name={request.node.name!r}, store={address!r})"
    with gunicorn(tmp_path, limiter, f"--worker-class={workers}", *loading) as (port, running):
        answers = ask_both_workers(port, "ada")
        running.send_signal(signal.SIGHUP)
        for worker in {answer.worker for answer in answers}:
            wait_for_end(worker)
        answers += ask_both_workers(port, "ada")
    assert [LIMIT - answer.remaining for answer in answers] == list(range(1, len(answers) + 1))
    assert not any(answer.degraded for answer in answers)
    assert "Traceback" not in (tmp_path / "log").read_text()
