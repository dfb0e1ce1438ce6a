"""Runs the server of a framework with a list of routes, and sends it requests."""

import http.client
import json
import os
import re
import socketserver
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import NamedTuple

from frameworks import Command

Route = Mapping[str, object]
"""README.md describes its members."""

BROKEN_STORE = "BROKEN_STORE"
"""Stands for the URL of a store that hangs up."""
TIMEOUT_S = 120
LIMIT_HEADER = re.compile(r"(x-)?ratelimit|retry-after")


class Response(NamedTuple):
    status: int
    limit_headers: list[tuple[str, str]]
    """Sorted, and with their names in lower case."""
    content_type: str
    body: str


class Server:
    def __init__(self, port: int, output: Path) -> None:
        self._port, self._output, self._read = port, output, 0

    def send(self, path: str, lines: Sequence[str] = (), method: str = "GET") -> Response:
        pairs = [line.split(":", 1) for line in lines]
        with closing(http.client.HTTPConnection("127.0.0.1", self._port, timeout=TIMEOUT_S)) as connection:
            connection.putrequest(method, path, skip_host=any(name == "host" for name, _ in pairs))
            for name, value in pairs:
                connection.putheader(name, value.removeprefix(" "))
            connection.endheaders()
            response = connection.getresponse()
            headers = sorted((name.lower(), value) for name, value in response.getheaders())
            ours = [(name, value) for name, value in headers if LIMIT_HEADER.match(name)]
            return Response(response.status, ours, response.getheader("content-type", ""), response.read().decode())

    def new_output(self) -> str:
        """Returns what the server has written since the last call."""
        with self._output.open("rb") as file:
            file.seek(self._read)
            written = file.read()
        self._read += len(written)
        return written.decode(errors="replace")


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
