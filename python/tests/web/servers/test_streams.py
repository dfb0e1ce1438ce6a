"""Concurrency limits in real servers, with clients that disconnect."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager

import pytest
import redis_server
from serving import PATIENCE_S, Server, serve, until

pytestmark = pytest.mark.slow

UVICORN = "uvicorn --port PORT --factory stream_service:"
GUNICORN = "gunicorn --bind 127.0.0.1:PORT --graceful-timeout 1"
COMMANDS = {
    "fastapi": f"{UVICORN}fastapi",
    "django-asgi": f"{UVICORN}django_asgi",
    "django": f"{GUNICORN} --threads 8 stream_service:django()",
    "flask": f"{GUNICORN} --threads 8 --preload stream_service:flask()",
    "wsgi": f"{GUNICORN} --worker-class gevent stream_service:wsgi()",
}


@contextmanager
def connected(server: Server, path: str) -> Iterator[None]:
    """Starts a request, and disconnects before its response has ended."""
    with socket.create_connection(("127.0.0.1", server.port), timeout=PATIENCE_S) as client:
        client.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        assert path == "/work" or client.recv(4096).startswith(b"HTTP/1.1 200")
        yield


@pytest.mark.usefixtures("redis")
@pytest.mark.parametrize("name", COMMANDS)
def test_a_place_lasts_as_long_as_handler_and_body(name: str) -> None:
    with redis_server.running() as redis, serve(COMMANDS[name].split(), LIMITS=redis.url) as server:

        def wait_until_held(count: int) -> None:
            until(lambda: int(server.ask("/count", "POST").body) == count, server.written)

        assert server.ask("/fail").status == 500
        wait_until_held(0)
        with connected(server, "/work"), connected(server, "/work"):
            until(lambda: server.written().count("working") == 2, server.written)
        assert {server.ask("/count").status for _ in range(10)} == {429}
        server.ask("/finish", "POST")
        wait_until_held(0)

        with connected(server, "/stream"):
            with connected(server, "/stream"):
                assert server.ask("/count").status == 429
            wait_until_held(1)
            redis.kill()
            with connected(server, "/stream"):
                assert server.ask("/count").status == 429
        wait_until_held(0)
        with connected(server, "/stream"):
            server.ask("/break", "POST")
            wait_until_held(0)
        assert server.ask("/count").status == 200
