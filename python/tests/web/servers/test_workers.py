"""Servers with four workers that share one limit."""

import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from conftest import Redis
from serving import serve

SERVERS = {
    "gunicorn": ["gunicorn", "--workers", "4", "--bind", "127.0.0.1:PORT", "shared_service:wsgi()"],
    "gunicorn, made before the fork": [
        *["gunicorn", "--preload", "--workers", "4", "--bind", "127.0.0.1:PORT", "shared_service:wsgi()"]
    ],
    "uvicorn": ["uvicorn", "--workers", "4", "--port", "PORT", "--factory", "shared_service:asgi"],
}


@pytest.mark.parametrize("place", ["redis", *["folder"] * (sys.platform == "linux")])
@pytest.mark.parametrize("name", SERVERS)
def test_four_workers_let_exactly_five_of_thirty_logins_through(
    name: str, place: str, tmp_path: Path, redis: Redis
) -> None:
    client = f"{name} {place}"
    with serve(SERVERS[name], LIMITS=redis.url if place == "redis" else str(tmp_path)) as server:
        with ThreadPoolExecutor(6) as pool:
            answers = list(pool.map(lambda _: server.ask("/login", x_client=client), range(30)))
        statuses = sorted(answer.status for answer in answers)
        assert statuses == [200] * 5 + [429] * 25
        assert server.ask("/login", x_client="bob " + client).status == 200
        assert "split_over_workers" not in server.written()
