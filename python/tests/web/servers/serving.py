"""Runs real servers on free ports, and asks them over sockets."""

import http.client
import os
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from ports import free_port

HERE = Path(__file__).parent
PATIENCE_S = 60
STATUS = re.compile(rb"HTTP/1\.1 (\d+) ")


class Answer(NamedTuple):
    """A response. Names of headers are in small letters; lines of one name are joined by commas."""

    status: int
    headers: dict[str, str]
    body: bytes


class Server:
    """A server that runs, and what it has written."""

    def __init__(self, port: int, process: subprocess.Popen[bytes], written: Path) -> None:
        self.port = port
        self.process = process
        self._written = written

    def written(self) -> str:
        return self._written.read_text(encoding="utf-8")

    def answers(self, path: str) -> bool:
        """Says whether the server answers yet; fails if it has ended."""
        assert self.process.poll() is None, self.written()
        try:
            self.ask(path)
        except OSError:
            return False
        return True

    def wait_for(self, text: str) -> None:
        """Waits until the server has written a text."""
        until(lambda: text in self.written(), self.written)

    def ask(self, path: str = "/", method: str = "GET", form: bytes | None = None, **headers: str) -> Answer:
        """Asks on a new connection. Underscores in the names of headers stand for hyphens."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        try:
            return ask(connection, path, method, form, **headers)
        finally:
            connection.close()

    def ask_often(self, path: str, times: int, clients: int = 10) -> list[int]:
        """Asks on several connections at once, on each as many times without waiting; returns the statuses."""
        request = f"GET {path} HTTP/1.1\r\nHost: localhost\r\n".encode()

        def client(_: int) -> list[int]:
            with socket.create_connection(("127.0.0.1", self.port), timeout=PATIENCE_S) as connection:
                connection.sendall((request + b"\r\n") * (times - 1) + request + b"Connection: close\r\n\r\n")
                answers = b"".join(iter(lambda: connection.recv(1 << 16), b""))
            return [int(status) for status in STATUS.findall(answers)]

        with ThreadPoolExecutor(clients) as pool:
            return [status for statuses in pool.map(client, range(clients)) for status in statuses]


def until(is_so: Callable[[], bool], explain: Callable[[], str] = str) -> None:
    """Waits until something is so."""
    deadline, pause = time.monotonic() + PATIENCE_S, threading.Event()
    while not is_so():
        assert time.monotonic() < deadline, explain()
        pause.wait(0.02)


def ask(connection: http.client.HTTPConnection, path: str, method: str, form: bytes | None, **headers: str) -> Answer:
    if form is not None:
        headers["content_type"] = "application/x-www-form-urlencoded"
    connection.request(method, path, form, {name.replace("_", "-"): value for name, value in headers.items()})
    response = connection.getresponse()
    joined: dict[str, str] = {}
    for name, value in response.getheaders():
        joined[name.lower()] = f"{joined[name.lower()]}, {value}" if name.lower() in joined else value
    return Answer(response.status, joined, response.read())


@contextmanager
def serve(command: Sequence[str], ready: str = "/ready", folder: Path = HERE, **environment: str) -> Iterator[Server]:
    """Runs `python -m COMMAND`, in which PORT stands for a free port, and waits until it answers `ready`."""
    port = free_port()
    words = [sys.executable, "-m", *(word.replace("PORT", str(port)) for word in command)]
    with tempfile.NamedTemporaryFile() as output:
        running = subprocess.Popen(words, cwd=folder, env=os.environ | environment, stdout=output, stderr=output)
        server = Server(port, running, Path(output.name))
        try:
            until(lambda: server.answers(ready), server.written)
            yield server
        finally:
            running.terminate()
            try:
                running.wait(PATIENCE_S)
            finally:
                running.kill()
