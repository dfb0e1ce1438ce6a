"""Starts servers for the tests, on free ports."""

import asyncio
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

import pytest
from redis import Redis as Client

PATIENCE_S = 60


def pytest_configure() -> None:
    # A shell starts background jobs with SIGINT ignored, and tests of Ctrl-C would wait for ever.
    signal.signal(signal.SIGINT, signal.default_int_handler)


def pytest_itemcollected(item: pytest.Item) -> None:
    if "postgres" in getattr(item, "fixturenames", ()):
        item.add_marker("postgres")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None, None, None]:
    """Lists the tests of limits in a folder as not run on systems that have none."""
    try:
        yield
    except Exception as error:
        if sys.platform != "linux" and "folder need Linux" in f"{error} {getattr(error, 'stderr', '')}":
            pytest.skip("NOT RUN: a limit in a folder needs Linux")
        raise


class Redis(NamedTuple):
    """A running server."""

    url: str
    process: subprocess.Popen[bytes]

    @contextmanager
    def stopped(self) -> Iterator[None]:
        """Stops the server for a while, so that it does not answer."""
        os.kill(self.process.pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(self.process.pid, signal.SIGCONT)


async def eventually(is_so: Callable[[], bool]) -> None:
    """Waits until something is so, while the event loop goes on."""
    end = time.monotonic() + PATIENCE_S
    while not is_so():
        assert time.monotonic() < end
        await asyncio.sleep(0.005)


def free_port() -> int:
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        return int(free.getsockname()[1])


@pytest.fixture(scope="session")
def redis(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Redis]:
    if not shutil.which("redis-server"):
        pytest.skip("NOT RUN: tests that need redis-server")
    port, folder = free_port(), tmp_path_factory.mktemp("redis")
    command = ["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--save", "", "--dir", str(folder)]
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    try:
        end = time.monotonic() + PATIENCE_S
        while process.poll() is None and time.monotonic() < end:
            with suppress(OSError), socket.create_connection(("127.0.0.1", port)):
                break
            time.sleep(0.01)
        yield Redis(f"redis://127.0.0.1:{port}", process)
    finally:
        process.kill()
        process.wait()


@pytest.fixture
def client(redis: Redis) -> Iterator[Client]:
    """A client of the server, with its default options."""
    with Client.from_url(redis.url) as client:
        yield client


@pytest.fixture(scope="session")
def postgres() -> Iterator[object]:
    """Runs PostgreSQL. The module needs Unix, so it is imported only here."""
    from postgres import running

    with running("fsync=off") as server:
        yield server
