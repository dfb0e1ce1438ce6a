"""Leases and waiters while their store restarts with its data."""

import signal
import subprocess
import sys
import textwrap
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from conftest import PATIENCE_S, Redis
from lease_stores import HOUR_MS, POSTGRES, create
from redis import Redis as Client
from redis.backoff import NoBackoff
from redis.retry import Retry

from ratelimit import Concurrency, redis_through


class Restartable(NamedTuple):
    url: str
    store: Any
    down: Callable[[], AbstractContextManager[None]]


@contextmanager
def redis_down(server: Redis) -> Iterator[None]:
    with Client.from_url(server.url) as client:
        client.save()
    server.kill()
    yield
    server.start()


@contextmanager
def postgres_down(server: Any) -> Iterator[None]:
    server.stop(signal.SIGINT)
    yield
    server.start("fsync=off")


@pytest.fixture(params=["redis", "client", POSTGRES])
def server(request: pytest.FixtureRequest) -> Iterator[Restartable]:
    if request.param == "postgres":
        from postgres import running

        with running("fsync=off") as postgres:
            yield Restartable(postgres.url, postgres.url, lambda: postgres_down(postgres))
        return
    redis = request.getfixturevalue("own_redis")
    with Client.from_url(redis.url, retry=Retry(NoBackoff(), 0)) as client:
        store = redis_through(client.execute_command) if request.param == "client" else redis.url
        yield Restartable(redis.url, store, lambda: redis_down(redis))


def test_jobs_that_end_during_a_restart_free_their_places(server: Restartable) -> None:
    jobs = create(4, server.store, lease_ms=HOUR_MS, on_store_error="deny")
    with jobs.hold("team"), ExitStack() as ending:
        for _ in range(3):
            ending.enter_context(jobs.hold("team"))
        with server.down():
            ending.close()
        for _ in range(3):
            ending.enter_context(jobs.hold("team", timeout=PATIENCE_S))
        assert jobs.in_flight("team") == 4


WAITER = """
    import logging, sys, ratelimit
    logging.basicConfig(stream=sys.stdout, format="%(levelname)s")
    jobs = ratelimit.Concurrency(2, name="jobs", store=sys.argv[1], lease_ms=3_600_000)
    with jobs.hold("team", timeout=None) as decision:
        print("admitted by", decision.decided_by, "beside", jobs.in_flight("team") - 1)
"""


def wait_for_denials(url: str, count: int) -> None:
    """Returns when so many connections have each polled for a place twice, and so have read a denial."""
    with Client.from_url(url, socket_timeout=PATIENCE_S) as client, client.monitor() as monitor:
        seen, denied = set(), set()
        while len(denied) < count:
            line = monitor.next_command()
            if line["client_type"] != "lua" and "team" in line["command"]:
                (denied if line["client_port"] in seen else seen).add(line["client_port"])


def test_a_restart_admits_no_waiter(own_redis: Redis, tmp_path: Path) -> None:
    jobs = Concurrency(2, name="jobs", store=own_redis.url, lease_ms=HOUR_MS)
    command = [sys.executable, "-u", "-c", textwrap.dedent(WAITER), own_redis.url]
    with ExitStack() as stack, jobs.hold("team"):
        with jobs.hold("team"):
            waiters: list[Any] = []
            for _ in range(4):
                waiters.append(stack.enter_context(subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE)))
                stack.callback(waiters[-1].kill)
            wait_for_denials(own_redis.url, len(waiters))
            with redis_down(own_redis):
                assert [waiter.stdout.readline() for waiter in waiters] == [b"WARNING\n"] * len(waiters)
            jobs.ready(PATIENCE_S)
        for waiter in waiters:
            assert b"admitted by store beside 1\n" in waiter.stdout.readlines()
