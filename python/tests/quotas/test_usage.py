"""`usage` in each kind of store. The vectors cover its numbers."""

import asyncio
from pathlib import Path

import pytest
from conftest import Redis, free_port
from redis import Redis as Client

from ratelimit import Limiter, ManualClock, Usage, redis_through, shared


def test_usage_follows_the_clock_of_the_limiter() -> None:
    clock = ManualClock()
    api = Limiter("10/month", clock=clock)
    api.check("acme", 4)
    clock.advance(31 * 86_400_000 - 1500)
    assert api.usage("acme") == asyncio.run(api.ausage("acme")) == (Usage(0, 10, 4, 6, 1500, blocked=False),)
    assert api.usage("acme")[0].reset_after == 1.5


@pytest.mark.parametrize("kind", ["memory", "file", "redis", "client"])
def test_a_store_reports_usage_under_the_limits_of_a_view(
    kind: str, tmp_path: Path, redis: Redis, client: Client
) -> None:
    urls = {"memory": "memory://", "file": tmp_path.as_uri(), "redis": redis.url}
    store = urls.get(kind) or redis_through(client.execute_command)
    api = shared("sliding 10/day by hour; 100/year", name=f"usage-{kind}", store=store)
    api.check("acme", 7)
    view = api.with_limits("sliding 5/day by hour; 200/year")
    for usage in view.usage("acme"), asyncio.run(view.ausage("acme")):
        assert [item[:4] for item in usage] == [(0, 5, 7, 0), (1, 200, 7, 193)]
    assert api.stats().allowed == 1


@pytest.mark.parametrize("on_store_error", ["allow", "local", "deny"])
def test_a_failed_store_is_an_error(on_store_error: str) -> None:
    store = f"redis://127.0.0.1:{free_port()}"
    api = shared("10/month", name="usage", store=store, on_store_error=on_store_error, deadline_ms=50)  # type: ignore[arg-type]
    with pytest.raises(ConnectionError, match="is not ready"):
        api.usage("acme")
    with pytest.raises(ConnectionError, match="is not ready"):
        asyncio.run(api.ausage("acme"))


def test_a_function_store_has_no_usage() -> None:
    with pytest.raises(ValueError, match="usage needs one of the built-in stores"):
        shared("10/month", name="usage", store=lambda *_: 1).usage("acme")
