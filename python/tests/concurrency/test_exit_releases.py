"""A normal exit waits for the releases that are on their way to a URL store, and for nothing else."""

import asyncio
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from conftest import PATIENCE_S, Redis, eventually, free_port
from interpreter import said
from lease_stores import HOUR_MS
from redis import Redis as Client

from ratelimit import Concurrency

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="NOT RUN: an exit waits only on Unix")

PROGRAM = """
import sys, ratelimit
jobs = ratelimit.Concurrency(1, name="jobs", store=sys.argv[1], lease_ms=3_600_000, deadline_ms=int(sys.argv[2]))
jobs.ready(None)
hold = jobs.hold("ada", timeout=None)
hold.__enter__()
print("holding", flush=True)
exec(sys.stdin.read())
"""
RELEASE = "hold.__exit__()"
DROP = "del hold"
KEEP = "pass"


@contextmanager
def holding(url: str, deadline_ms: int) -> Iterator[Any]:
    """Yields a process that holds a place. It runs its input, and exits."""
    command = [sys.executable, "-c", PROGRAM, url, str(deadline_ms)]
    pipes: Any = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, cwd=Path(__file__).parent, **pipes) as process:
        try:
            assert process.stdout
            assert process.stdout.readline() == "holding\n"
            yield process
        finally:
            process.kill()


def end(process: Any, last_line: str) -> None:
    process.stdin.write(last_line)
    process.stdin.close()


@pytest.mark.parametrize("last_line", [DROP, KEEP])
def test_an_exit_waits_for_a_release_in_flight(own_redis: Redis, last_line: str) -> None:
    with holding(own_redis.url, HOUR_MS) as process, Client.from_url(own_redis.url) as client:
        # Redis discards the paused command of a client that disconnects.
        client.client_pause(HOUR_MS, all=False)
        end(process, last_line)
        asyncio.run(eventually(lambda: client.info("clients")["blocked_clients"] or process.poll() is not None))
        with pytest.raises(subprocess.TimeoutExpired):
            process.wait(0.5)
        client.client_unpause()
        assert process.wait(PATIENCE_S) == 0
    jobs = Concurrency(1, name="jobs", store=own_redis.url, lease_ms=HOUR_MS)
    assert jobs.reserve("ada", id="next")


def test_an_exit_waits_for_a_silent_store_only_until_the_deadline(own_redis: Redis) -> None:
    with holding(own_redis.url, 1000) as process, own_redis.stopped():
        end(process, DROP)
        assert process.wait(PATIENCE_S) == 0


@pytest.mark.parametrize("last_line", [RELEASE, DROP])
def test_an_exit_does_not_wait_out_the_deadline_if_the_store_is_down(own_redis: Redis, last_line: str) -> None:
    with holding(own_redis.url, HOUR_MS) as process:
        own_redis.kill()
        end(process, last_line)
        assert process.wait(PATIENCE_S) == 0


def test_an_exit_does_not_wait_for_a_store_that_has_failed_the_acquire() -> None:
    program = f"""
        import logging, signal, socket, ratelimit
        logging.disable()
        signal.alarm({PATIENCE_S})
        port = {free_port()}
        jobs = ratelimit.Concurrency(
            1, name="jobs", store=f"redis://127.0.0.1:{{port}}", lease_ms={HOUR_MS}, deadline_ms={HOUR_MS}
        )
        with jobs.hold("ada") as decision:
            print(decision.decided_by)
        # From now on the store is silent, so a wait for it would not end.
        socket.create_server(("127.0.0.1", port)).detach()
    """
    assert said(program) == "local\n"


def test_an_exit_does_not_need_the_store_if_all_releases_are_confirmed(own_redis: Redis) -> None:
    with holding(own_redis.url, HOUR_MS) as process:
        end(process, f"{RELEASE}; import os, signal; os.kill({own_redis.process.pid}, signal.SIGSTOP)")
        assert process.wait(PATIENCE_S) == 0
