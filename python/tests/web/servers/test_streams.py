"""Concurrency limits in real servers, with clients that disconnect."""

import re
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
import redis_server
from fastapi.testclient import TestClient
from serving import HERE, PATIENCE_S, Server, serve, until

import ratelimit
from ratelimit.testing import use_clock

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
def connected(server: Server, path: str, api_key: str = "none") -> Iterator[None]:
    """Starts a request, and disconnects before its response has ended."""
    with socket.create_connection(("127.0.0.1", server.port), timeout=PATIENCE_S) as client:
        client.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\nX-Api-Key: {api_key}\r\n\r\n".encode())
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


def test_the_example_limits_streams_by_plan_and_settles_tokens(redis: redis_server.Server) -> None:
    quota = ratelimit.shared("10000/month", name="tokens", store=redis.url)
    jobs, long = ratelimit.Concurrency(1, name="streams", store=redis.url), "/chat?tokens=1000"
    folder = HERE.parents[3] / "examples/streams"
    with serve(["uvicorn", "--port", "PORT", "streams:app"], folder=folder, LIMITS=redis.url) as server:
        assert server.ask("/chat").status == 401
        with connected(server, long, "key-of-acme"), connected(server, long, "key-of-globex"):
            denied = server.ask("/chat", x_api_key="key-of-acme")
            assert (denied.status, quota.usage("acme")[0].used) == (429, 1000)
            assert denied.headers["ratelimit-policy"] == '"requests";q=20;w=60, "streams";q=1;qu="concurrent-requests"'
            assert server.ask("/chat?tokens=2", x_api_key="key-of-globex").body.count(b"token") == 2
        until(lambda: jobs.in_flight("acme") == 0 and 0 < quota.usage("acme")[0].used < 1000)
        quota.charge("acme", 9000)
        assert b'"violated-policies":["tokens"]' in server.ask("/chat", x_api_key="key-of-acme").body
        assert jobs.in_flight("acme") == 0


def test_in_the_example_an_error_of_the_model_costs_no_tokens(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LIMITS", "memory://")
    code = (HERE.parents[3] / "examples/streams/streams.py").read_text("utf-8")
    failing, count = re.subn("# Call your model here.*", "raise ConnectionError", code)
    assert count == 1
    names: dict[str, Any] = {"__name__": "streams"}
    with use_clock(ratelimit.ManualClock()):
        exec(failing, names)
        client = TestClient(names["app"], headers={"x-api-key": "key-of-acme"})
        for _ in range(11):
            with pytest.raises(ConnectionError):
                client.get("/chat")
        assert (names["quota"].usage("acme")[0].used, names["jobs"].in_flight("acme")) == (0, 0)
