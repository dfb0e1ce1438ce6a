"""Runs the server of a framework with a list of routes, and sends it requests."""

import http.client
import json
import os
import re
import select
import socketserver
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import NamedTuple

from frameworks import Command

Route = Mapping[str, object]
"""README.md describes its members."""

BROKEN_STORE = "BROKEN_STORE"
"""Stands for the URL of a store that hangs up."""
NO_RESPONSE = 0
"""The status of a request whose client has left before the response."""
BODIES = {"content-length: 2": b"{}", "transfer-encoding: chunked": b"2\r\n{}\r\n0\r\n\r\n"}
"""A request with one of these header lines is sent with that body."""
TIMEOUT_S = 120
LIMIT_HEADER = re.compile(r"(x-)?ratelimit|retry-after")


class Response(NamedTuple):
    status: int
    limit_headers: list[tuple[str, str]]
    """Sorted, and with their names in lower case."""
    content_type: str
    body: str
    cache_control: str = ""


class Server:
    def __init__(self, port: int, output: Path) -> None:
        self._port, self._output, self._read = port, output, 0

    def send(self, path: str, lines: Sequence[str] = (), method: str = "GET") -> Response:
        with self._request(path, lines, method) as connection:
            response = connection.getresponse()
            return response_of(response, response.read().decode())

    def send_and_leave(self, path: str, lines: Sequence[str], method: str) -> Response:
        """Disconnects once the handler waits for that or the response starts, and lets the server end the request."""
        result = Response(NO_RESPONSE, [], "", "")
        with self._request(path, lines, method) as connection:

            def has_responded() -> bool:
                return bool(select.select([connection.sock], [], [], 0)[0])

            self._wait_until(lambda: has_responded() or b"handler waits" in self._unread())
            if has_responded():
                with connection.getresponse() as response:
                    result = response_of(response, "")
        self._wait_until(lambda: b"request ended" in self._unread())
        return result

    def new_output(self) -> str:
        """Returns what the server has written since the last call."""
        written = self._unread()
        self._read += len(written)
        return written.decode(errors="replace")

    @contextmanager
    def _request(self, path: str, lines: Sequence[str], method: str) -> Iterator[http.client.HTTPConnection]:
        pairs = [line.split(":", 1) for line in lines]
        with closing(http.client.HTTPConnection("127.0.0.1", self._port, timeout=TIMEOUT_S)) as connection:
            connection.putrequest(method, path, skip_host=any(name == "host" for name, _ in pairs))
            for name, value in pairs:
                connection.putheader(name, value.removeprefix(" "))
            connection.endheaders(next((BODIES[line] for line in lines if line in BODIES), None))
            yield connection

    def _unread(self) -> bytes:
        with self._output.open("rb") as file:
            file.seek(self._read)
            return file.read()

    def _wait_until(self, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        while not condition():
            if time.monotonic() > deadline:
                raise TimeoutError(f"a request is stuck:\n{self.new_output()}")
            time.sleep(0.0005)


def response_of(response: http.client.HTTPResponse, body: str) -> Response:
    headers = sorted((name.lower(), value) for name, value in response.getheaders())
    ours = [(name, value) for name, value in headers if LIMIT_HEADER.match(name)]
    content_type = response.getheader("content-type", "")
    return Response(response.status, ours, content_type, body, response.getheader("cache-control", ""))


@contextmanager
def broken_store() -> Iterator[str]:
    """Yields the URL of a store that hangs up at once."""
    with socketserver.TCPServer(("127.0.0.1", 0), socketserver.BaseRequestHandler) as store:
        threading.Thread(target=store.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield f"redis://127.0.0.1:{store.server_address[1]}"
        finally:
            store.shutdown()


@contextmanager
def serve(command: Command, routes: Sequence[Route]) -> Iterator[Server]:
    with tempfile.TemporaryDirectory(prefix="ratelimit-web-") as folder, broken_store() as store:
        listed, output = Path(folder, "routes.json"), Path(folder, "output")
        listed.write_text(json.dumps(routes).replace(BROKEN_STORE, store))
        environment = os.environ | {"ROUTES": str(listed)}
        with output.open("ab") as file:
            process = subprocess.Popen(command, cwd=folder, env=environment, stdout=file, stderr=file)
        try:
            yield Server(port_of(process, output), output)
        finally:
            process.kill()
            process.wait()


def port_of(process: subprocess.Popen[bytes], output: Path) -> int:
    deadline = time.monotonic() + TIMEOUT_S
    while not (found := re.search(r"listening on (\d+)\n", output.read_text("utf-8"))):
        if process.poll() is not None or time.monotonic() > deadline:
            raise ChildProcessError(f"the server did not start:\n{output.read_text('utf-8')}")
        time.sleep(0.02)
    return int(found[1])
