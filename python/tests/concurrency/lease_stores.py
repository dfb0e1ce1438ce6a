"""Creates the stores and limits of these tests."""

from typing import Any
from uuid import uuid4

import pytest
from conftest import free_port
from swap_table import Table

from ratelimit import Concurrency, redis_through

POSTGRES = pytest.param("postgres", marks=pytest.mark.postgres)
HOUR_MS = 3_600_000
"""A `lease_ms` under which no expiry frees a place that a release has missed."""


def create(limit: int, store: Any, **options: Any) -> Concurrency:
    return Concurrency(limit, name=uuid4().hex, store=store, **options)


def store_of(request: pytest.FixtureRequest) -> Any:
    """Returns the `store` option for a fixture's parameter."""
    if request.param in ("redis", "postgres"):
        return request.getfixturevalue(request.param).url
    if request.param == "client":
        return redis_through(request.getfixturevalue("client").execute_command)
    if request.param == "swap":
        return Table().store()
    if request.param == "file":
        return request.getfixturevalue("tmp_path").as_uri()
    if request.param == "cluster":
        return f"cluster://127.0.0.1:{free_port()}"
    return {"none": None, "memory": "memory://"}[request.param]
