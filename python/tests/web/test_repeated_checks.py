"""Async middleware repeats a denied check once, because another server's release may be on its way."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any
from uuid import uuid4

import pytest
from conftest import Redis
from django.http import HttpResponse
from django.urls import path
from fastapi import FastAPI
from interfaces import INTERFACES, Request, call, django_site
from redis import Redis as Client

from ratelimit import Concurrency, redis_through
from ratelimit.web import RateLimit


def by_dependency(limit: RateLimit) -> int:
    app = FastAPI()
    app.get("/", dependencies=[limit.fastapi()])(lambda: "done")
    return call(app).status


async def view(_: Any) -> HttpResponse:
    return HttpResponse()


def by_django_middleware(limit: RateLimit) -> int:
    with django_site("asgi", [path("", view)], RATELIMIT=limit) as site:
        return call(site).status


def by_django_decorator(limit: RateLimit) -> int:
    with django_site("asgi", [path("", limit.django(view))], MIDDLEWARE=[]) as site:
        return call(site).status


def by_interface(name: str) -> Callable[[RateLimit], int]:
    return lambda limit: INTERFACES[name]([limit], Request()).status


ASYNC = {
    "asgi": by_interface("asgi"),
    "dependency": by_dependency,
    "django middleware": by_django_middleware,
    "django decorator": by_django_decorator,
}
SYNC = {name: by_interface(name) for name in ("wsgi", "flask", "django")}


def open_jobs(name: str, store: Any) -> Concurrency:
    jobs = Concurrency(1, name=name, store=store, lease_ms=3_600_000)
    jobs.ready(None)
    return jobs


@contextmanager
def commands_of(key: str, client: Client) -> Iterator[list[str]]:
    """Yields a list that has, after the block, the commands that Redis has received for a key."""
    commands: list[str] = []
    with client.monitor() as monitor:
        yield commands
        client.echo("end")
        while (line := monitor.next_command())["command"] != "ECHO end":
            if line["client_type"] != "lua" and key in line["command"]:
                commands.append(line["command"])


@pytest.mark.parametrize("interface", ASYNC)
def test_a_request_gets_a_place_that_is_released_just_after_its_check(
    interface: str, redis: Redis, client: Client
) -> None:
    name, other_server = uuid4().hex, ExitStack()

    def send(*args: str) -> Any:
        reply = client.execute_command(*args)
        other_server.close()
        return reply

    jobs = open_jobs(name, redis_through(send))
    with jobs.hold("warm-up"):
        pass
    other_server.enter_context(open_jobs(name, redis.url).hold("ada"))
    assert ASYNC[interface](RateLimit(jobs, key=lambda: "ada")) == 200
    assert jobs.stats()[:2] == (2, 0)


@pytest.mark.parametrize("interface", [*ASYNC, *SYNC])
def test_only_async_middleware_repeats_and_only_for_a_place_held_elsewhere(
    interface: str, redis: Redis, client: Client
) -> None:
    jobs, key, request = open_jobs(uuid4().hex, redis.url), uuid4().hex, (ASYNC | SYNC)[interface]
    limit = RateLimit(jobs, key=lambda: key)
    with jobs.hold(key), commands_of(key, client) as commands:
        assert request(limit) == 429
    assert len(commands) == 1

    assert jobs.reserve(key, id="elsewhere")
    with commands_of(key, client) as commands:
        assert request(limit) == 429
    assert len(commands) == (2 if interface in ASYNC else 1)
