"""The plans guide and its tenants' example, as a client sees them. The code is read from the page."""

import os
import runpy
from collections.abc import Iterator
from typing import Any
from unittest import mock

import manual
import pytest
from fastapi import Depends, Header, Request
from fastapi.testclient import TestClient

from ratelimit.testing import ManualClock, clear_limits, use_clock

ROUTES = ["/api", "/usage", "/not_suspended", "/by_plan", "/by_tenant"]
ACME = {"x-api-key": "key-of-acme"}


@pytest.fixture
def page() -> Iterator[dict[str, Any]]:
    """Runs the page, and gives a route to each limit that has none."""
    program = manual.page("docs/guides/plans.md").program("python").replace("redis://localhost:6379", "memory://")
    names: dict[str, Any] = {"__name__": "page"}
    with use_clock(ManualClock()), mock.patch.dict(os.environ, REDIS_URL="memory://"):
        exec(program, names)
        names["by_tenant"] = runpy.run_path(str(manual.ROOT / "examples/plans/tenant_buckets.py"))["by_tenant"]
        for limit in ("not_suspended", "by_plan", "by_tenant"):
            names["app"].get(f"/{limit}", dependencies=[Depends(names["authenticate"]), names[limit].fastapi()])(
                list_items
            )
        yield names
        clear_limits()


def list_items() -> list[str]:
    return []


def client_of(page: dict[str, Any]) -> TestClient:
    return TestClient(page["app"], raise_server_exceptions=False)


@pytest.mark.parametrize("path", ROUTES)
def test_a_missing_or_unknown_api_key_gets_a_401(page: dict[str, Any], path: str) -> None:
    sent = [{}, {"x-api-key": ""}, {"x-api-key": "unknown"}, ACME]
    assert [client_of(page).get(path, headers=headers).status_code for headers in sent] == [401, 401, 401, 200]


def test_the_usage_endpoint_counts_only_the_customers_calls(page: dict[str, Any]) -> None:
    client = client_of(page)
    for headers in ({}, ACME, ACME):
        client.get("/api", headers=headers)
    assert client.get("/usage", headers=ACME).json() == {"used": 2, "limit": 100_000}


def test_a_required_header_parameter_gives_the_500_that_the_page_warns_of(page: dict[str, Any]) -> None:
    def authenticate(request: Request, x_api_key: str = Header()) -> None:
        page["authenticate"](request)

    page["app"].get("/required", dependencies=[Depends(authenticate), page["by_customer"].fastapi()])(list_items)
    assert client_of(page).get("/required").status_code == 500
