"""Starts a Redis server and three workers of worker.py, sends them requests, and counts the responses.

    python demo.py

It requires redis-server and the packages fastapi and uvicorn.
"""

import contextlib
import os
import random
import socket
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

WORKERS = 3
REQUESTS = 80
TIMEOUT_S = 60


def free_port(running: contextlib.ExitStack) -> int:
    """Returns an unused port. Binding the same UDP port keeps other runs from choosing it."""
    # Below the ephemeral range, where an outgoing connection could take the port first.
    for port in random.sample(range(10_000, 20_000), 100):
        reservation = running.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        with contextlib.suppress(OSError):
            reservation.bind(("127.0.0.1", port))
            socket.create_server(("127.0.0.1", port)).close()
            return port
    raise OSError("found no free port")


def wait_for(port: int) -> None:
    """Waits until a server accepts connections."""
    end = time.monotonic() + TIMEOUT_S
    while True:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return
        if time.monotonic() > end:
            raise TimeoutError(f"the server at port {port} did not start")
        time.sleep(0.05)


def ask(port: int) -> int:
    """Sends a request; returns the status."""
    try:
        with urlopen(f"http://127.0.0.1:{port}/") as response:
            return int(response.status)
    except HTTPError as denied:
        denied.close()
        return denied.code


def main() -> None:
    """Runs the demo, and stops the servers."""
    with contextlib.ExitStack() as running:
        folder = running.enter_context(tempfile.TemporaryDirectory())

        def start(*command: str, **variables: str) -> None:
            process = subprocess.Popen(  # noqa: S603
                command, cwd=Path(__file__).parent, env={**os.environ, **variables}, stdout=subprocess.DEVNULL
            )
            running.callback(process.wait)
            running.callback(process.terminate)

        redis, *workers = [free_port(running) for _ in range(1 + WORKERS)]
        start("redis-server", "--port", str(redis), "--bind", "127.0.0.1", "--save", "", "--dir", folder)
        wait_for(redis)
        for port in workers:
            serve = ["-m", "uvicorn", "worker:app", "--port", str(port), "--log-level", "warning"]
            start(sys.executable, *serve, STORE=f"redis://127.0.0.1:{redis}")
        for port in workers:
            wait_for(port)

        with ThreadPoolExecutor(12) as threads:
            asked = workers * REQUESTS
            answers = Counter(zip(asked, threads.map(ask, asked), strict=True))
        for number, port in enumerate(workers, 1):
            print(f"worker {number}: {answers[port, 200]} requests allowed, {answers[port, 429]} denied")
        print(f"together: {sum(answers[port, 200] for port in workers)} allowed. The limit is 100")


if __name__ == "__main__":
    main()
