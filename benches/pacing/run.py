"""Measures how much of an API's capacity two paced processes use, with OpenAI's SDKs: `run.py [SECONDS]`.

It starts Redis and the mock on loopback, and prints a table. Run it with the Python of the tests, after
`make build-wheel build-npm`.
"""

import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from mock_api import LIMIT, WINDOW_S, MockApi

HERE = Path(__file__).parent
CLIENTS = {"Python": [sys.executable, str(HERE / "client.py")], "JavaScript": ["node", str(HERE / "client.mjs")]}
PROCESSES = 2


@contextmanager
def redis() -> Iterator[str]:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with (
        tempfile.TemporaryDirectory() as directory,
        subprocess.Popen(command, cwd=directory, stdout=subprocess.PIPE, text=True) as server,
    ):
        try:
            if not any("Ready to accept" in line for line in server.stdout):
                raise OSError("redis-server did not start")
            yield f"redis://127.0.0.1:{port}"
        finally:
            server.kill()


def measure(language: str, in_flight: int, redis_url: str, seconds: int) -> list[int]:
    """Returns the statuses of `seconds` of responses. The first window is left out, because it starts unused."""
    with MockApi() as api, ExitStack() as stack:
        threading.Thread(target=api.serve_forever, daemon=True).start()
        stack.callback(api.shutdown)
        command = [*CLIENTS[language], api.url, redis_url, f"{language}-{in_flight}", str(in_flight)]
        options = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "env": os.environ | {"no_proxy": "*"}}
        clients = [stack.enter_context(subprocess.Popen(command, bufsize=0, **options)) for _ in range(PROCESSES)]
        for client in clients:
            client.stdout.readline()
        for client in clients:
            client.stdin.write(b"start\n")
        start = time.monotonic() + WINDOW_S
        time.sleep(WINDOW_S + seconds)
        if any(client.poll() is not None for client in clients):
            sys.exit(f"a {language} client ended early")
    return [status for at, status in api.responses if start <= at < start + seconds]


def main(seconds: int) -> None:
    print("| SDK | calls in flight per process | capacity used | 429 responses | load average |\n|---|--:|--:|--:|--:|")
    with redis() as redis_url:
        for in_flight in (1, 16):
            for language in CLIENTS:
                statuses = measure(language, in_flight, redis_url, seconds)
                used, denied = statuses.count(200) / (seconds * LIMIT / WINDOW_S), statuses.count(429) / len(statuses)
                print(
                    f"| {language} | {in_flight} | {used:.1%} | {denied:.1%} | {os.getloadavg()[0]:.1f} |", flush=True
                )


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 60)
