"""The examples of the concurrency guide that need requests or a store failure. The code is read from the page."""

import asyncio
from collections.abc import AsyncIterator, Generator
from contextlib import closing
from typing import Any

import httpx
import manual
import pytest
from conftest import PATIENCE_S, Redis

from ratelimit import Concurrency, RateLimited
from ratelimit.web import RateLimit

PAGE = manual.page("docs/guides/concurrency.md")


@pytest.fixture
def page(own_redis: Redis) -> dict[str, Any]:
    """Runs the page, and returns the names that it defines."""
    program = PAGE.program("python").replace("redis://localhost:6379", own_redis.url)
    names: dict[str, Any] = {"__name__": "page"}
    exec(program, names)
    return names


async def overlapping(page: dict[str, Any], *paths: str) -> list[httpx.Response]:
    """Sends each request once the previous one is streaming or denied. No stream ends before that."""
    progress, may_end = asyncio.Semaphore(0), asyncio.Event()

    async def ticks() -> AsyncIterator[str]:
        progress.release()
        await may_end.wait()
        yield "hello"

    page["ticks"] = ticks
    async with httpx.AsyncClient(transport=httpx.ASGITransport(page["app"]), base_url="http://test") as client:
        requests: list[asyncio.Task[httpx.Response]] = []
        for path in paths:
            requests.append(asyncio.create_task(client.get(path)))
            requests[-1].add_done_callback(lambda _: progress.release())
            await asyncio.wait_for(progress.acquire(), PATIENCE_S)
        may_end.set()
        return await asyncio.gather(*requests)


def test_a_second_export_is_denied_while_another_process_runs_one(page: dict[str, Any]) -> None:
    export = page["export"]
    with Concurrency(1, name="exports", store=page["REDIS"]).hold("ada"):
        assert (export("ada"), export("bob")) == ("busy", "exported")
    assert export("ada") == "exported"


def test_closing_a_generator_releases_its_place(page: dict[str, Any]) -> None:
    exports = page["exports"]

    @exports.hold(lambda user: user)
    def rows(user: str) -> Generator[str, None, None]:
        yield from ["header", user]

    with closing(rows("ada")) as lines:
        assert (next(lines), exports.in_flight("ada")) == ("header", 1)
    assert exports.in_flight("ada") == 0


def test_jobs_with_a_timeout_wait_for_a_place() -> None:
    renders, options = Concurrency(2), eval(f"dict({PAGE.inline('timeout=')})")

    async def render() -> int:
        async with renders.hold("all", **options):
            await asyncio.sleep(0)
            return await renders.ain_flight("all")

    async def render_five() -> list[int]:
        return await asyncio.gather(*(render() for _ in range(5)))

    assert max(asyncio.run(render_five())) == 2


def test_a_third_stream_is_denied_until_the_others_have_ended(page: dict[str, Any]) -> None:
    for _ in range(2):
        responses = asyncio.run(overlapping(page, "/events", "/events", "/events"))
        assert [response.status_code for response in responses] == [200, 200, 429]
        assert 'qu="concurrent-requests"' in responses[2].headers["ratelimit-policy"]


def test_an_open_stream_still_counts_after_an_upgrade(page: dict[str, Any]) -> None:
    by_plan = RateLimit(
        lambda request: page["streams"].with_limit(int(request.query_params["plan"])), key=lambda: "ada"
    )
    page["app"].get("/plan", dependencies=[by_plan.fastapi()])(page["events"])
    responses = asyncio.run(overlapping(page, *(f"/plan?plan={plan}" for plan in (1, 1, 2, 2))))
    assert [response.status_code for response in responses] == [200, 429, 200, 429]


def test_what_is_limited_while_redis_is_down(page: dict[str, Any], own_redis: Redis) -> None:
    fail_closed = eval(f"dict({PAGE.inline('on_store_error=')})")
    migrations = Concurrency(1, name="migrations", store=own_redis.url, **fail_closed)
    own_redis.kill()
    with pytest.raises(RateLimited), migrations.hold("ada"):
        pytest.fail("a migration has started")
    with page["exports"].hold("ada"):
        assert page["export"]("ada") == "busy"


def test_changing_the_lease_doubles_the_capacity(own_redis: Redis) -> None:
    options: dict[str, Any] = {"name": "backups", "store": own_redis.url, "deadline_ms": int(PATIENCE_S * 1000)}
    old, new = Concurrency(1, **options), Concurrency(1, lease_ms=60_000, **options)
    with old.hold("ada"), new.hold("ada") as second_backup:
        assert second_backup.allowed
        assert not second_backup.degraded


def test_a_reservation_lasts_until_a_release_reaches_the_store(page: dict[str, Any], own_redis: Redis) -> None:
    runs = page["runs"]
    assert runs.reserve("team-7", id="never-queued").allowed
    assert not runs.reserve("team-7", id="next").allowed
    assert runs.release("team-7", id="never-queued")
    assert runs.reserve("team-7", id="next").allowed
    own_redis.kill()
    assert not runs.release("team-7", id="next")
