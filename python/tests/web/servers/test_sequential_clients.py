"""A client that has read a response finds its place free in the store, and so at every other server."""

import socket
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer

import pytest
from conftest import Redis
from serving import serve

from ratelimit import Concurrency

pytestmark = pytest.mark.slow

DELAY_S = 0.05
"""Makes a release that does not precede the last byte lose the race. One that does wins at any speed."""

UVICORN = "uvicorn --port PORT --factory sequential_service:"
GUNICORN = "gunicorn --bind 127.0.0.1:PORT --graceful-timeout 1 sequential_service:"
STATUSES = {"plain": 200, "empty": 204, "stream": 200, "sized": 200, "missing": 404, "fail": 500}
VIEWS = [("GET", f"/view/{kind}", status) for kind, status in STATUSES.items()]
API = [("GET", f"/api/{kind}", status) for kind, status in {**STATUSES, "data": 200}.items()]
FILE = [("GET", "/view/file", 200)]
HEADS = [("HEAD", path, status) for _, path, status in VIEWS + FILE]
CASES = {
    "flask": (f"{GUNICORN}flask()", VIEWS + FILE + HEADS),
    "wsgi": (f"{GUNICORN}wsgi()", VIEWS + FILE + HEADS),
    "django": (f"{GUNICORN}django(False,True)", VIEWS + FILE + API),
    "django-without-middleware": (f"{GUNICORN}django(False,False)", VIEWS + FILE + API),
    "django-asgi": (f"{UVICORN}django_asgi", VIEWS + API),
    "django-asgi-without-middleware": (f"{UVICORN}django_asgi_without_middleware", VIEWS + API),
}


def copy(source: socket.socket, target: socket.socket, delay_s: float) -> None:
    with suppress(OSError):
        while data := source.recv(1 << 16):
            time.sleep(delay_s)
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


@pytest.fixture
def distant_url(redis: Redis) -> Iterator[str]:
    """The URL of a proxy that delays each command on its way to Redis."""

    class Proxy(BaseRequestHandler):
        def handle(self) -> None:
            with socket.create_connection(("127.0.0.1", redis.port)) as upstream:
                replies = threading.Thread(target=copy, args=(upstream, self.request, 0), daemon=True)
                replies.start()
                copy(self.request, upstream, DELAY_S)
                replies.join()

    with ThreadingTCPServer(("127.0.0.1", 0), Proxy) as proxy:
        proxy.daemon_threads = True
        threading.Thread(target=proxy.serve_forever, args=[0.01], daemon=True).start()
        yield f"redis://127.0.0.1:{proxy.server_address[1]}"
        proxy.shutdown()


@pytest.mark.parametrize("name", CASES)
def test_the_release_precedes_the_last_byte(name: str, redis: Redis, distant_url: str) -> None:
    command, requests = CASES[name]
    jobs = Concurrency(1, name=name, store=redis.url, lease_ms=3_600_000)
    jobs.ready(None)
    with serve(command.split(), NAME=name, LIMITS=distant_url) as server:
        for method, path, status in requests:
            got = server.ask(path, method).status
            assert (method, path, got, jobs.in_flight("ada")) == (method, path, status, 0), server.written()
        with jobs.hold("ada"):
            assert server.ask("/view/plain").status == 429
