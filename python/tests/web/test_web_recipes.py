"""Each recipe of docs/guides/recipes.md does what the page says, in FastAPI, Flask and Django."""

import asyncio
import json
import uuid
from collections.abc import Iterator
from contextlib import ExitStack
from types import SimpleNamespace
from typing import Any

import pytest
from conftest import Redis
from django.http import HttpResponse
from django.urls import path
from fastapi import FastAPI, Request
from fastapi.responses import JSONResponse, PlainTextResponse
from interfaces import call, django_site, passed
from recipe_site import Site, user_of, via_proxy
from recipe_site import site as site
from rest_framework.authentication import BaseAuthentication
from rest_framework.views import APIView
from test_recipes import RECIPES, Page

import ratelimit
from ratelimit.testing import limits_off, use_clock
from ratelimit.web import Limits, RateLimit, RateLimitMiddleware


@pytest.fixture
def page(redis: Redis) -> Iterator[Page]:
    with use_clock(ratelimit.ManualClock()):
        yield Page(RECIPES, redis.url)


def test_workers_share_a_limit(site: Site, redis: Redis) -> None:
    site.page["across_workers"].limiter.reset("192.0.2.80")
    other_worker = Page(RECIPES, redis.url)["across_workers"].asgi(PlainTextResponse())
    assert passed(other_worker, times=97, peer="192.0.2.80") == 97
    assert passed(site.serve("across_workers"), peer="192.0.2.80") == 3


def test_users_and_guests(site: Site) -> None:
    app = site.serve("per_user")
    assert [passed(app, times=21, **via_proxy(address)) for address in ("203.0.113.1", "203.0.113.2")] == [20, 20]
    assert passed(app, times=101, **via_proxy("203.0.113.1", user=42)) == 100
    assert [call(app, **via_proxy("203.0.113.3", user)).status for user in (42, 43)] == [429, 200]


def test_the_denied_requests_of_a_guest_count_for_its_address(site: Site) -> None:
    assert passed(site.serve("per_address", "per_user"), times=25, **via_proxy("203.0.113.1")) == 20
    assert site.page["per_address"].limiter.remaining("203.0.113.1") == 275


def test_users_with_the_tokens_of_rest_framework(page: Page) -> None:
    class Tokens(BaseAuthentication):
        def authenticate(self, request: Any) -> Any:
            return (SimpleNamespace(pk=user), None) if (user := user_of(request)) else None

    Site("django", page, ExitStack())
    members = {"authentication_classes": [Tokens], "throttle_classes": [page.inline("per_user.drf")]}
    view: Any = type("Api", (APIView,), members | {"get": lambda *_: HttpResponse()})
    with django_site("wsgi", [path("", view.as_view())]) as app:
        assert [passed(app, times=22, **via_proxy("203.0.113.1", user)) for user in (0, 42)] == [20, 22]


def test_a_list_with_a_missing_part_leaves_guests_unlimited(site: Site) -> None:
    site.page["listed"] = site.page.with_option("key=[client_ip")
    app = site.serve("listed")
    assert [passed(app, **via_proxy("203.0.113.1", user)) for user in (0, 42)] == [8, 2]


def test_address_and_user_together(site: Site) -> None:
    app = site.serve("accounts")
    for address in ("203.0.113.1", "203.0.113.2"):
        assert [passed(app, times=21, **via_proxy(address, user)) for user in (0, 42)] == [20, 20]


def test_api_keys(site: Site) -> None:
    app = site.serve("per_api_key")
    site.page["per_api_key"].limiter.charge("a", 997)
    assert [passed(app, lines=[("x-api-key", key)]) for key in (b"a", b"b")] == [3, 8]
    assert call(app, lines=[("x-api-key", b"a")], peer="192.0.2.2").status == 429
    assert call(app).status == 403


def test_one_total(site: Site) -> None:
    app = site.serve("each_client", "all_clients")
    assert [passed(app, **via_proxy(f"203.0.113.{number}")) for number in range(5)] == [3, 3, 3, 1, 0]
    assert site.page["each_client"].limiter.remaining("203.0.113.4") == 3


def test_an_allowlist(site: Site) -> None:
    app = site.serve("visitors")
    for chain in ("203.0.113.7", "2001:db8:1:2::7"):
        assert passed(app, times=21, **via_proxy(chain)) == 21
    for chain in ("203.0.113.7, 198.51.100.1", "2001:db8:2::7", "nonsense"):
        assert passed(app, times=21, **via_proxy(chain)) == 20
    assert passed(app, times=21, peer=None) == 20


def test_a_limit_that_changes_at_runtime_keeps_its_counts(site: Site) -> None:
    app = site.serve("dynamic")
    assert passed(app, times=6) == 6
    site.page["flags"]["search"] = 5
    assert call(app).status == 429


def test_a_custom_body(site: Site) -> None:
    app = site.serve("polite")
    assert passed(app) == 5
    denied = call(app)
    assert (json.loads(denied.body), dict(denied.headers)["retry-after"]) == ({"wait": 60.0}, "60")


def test_a_custom_status(page: Page) -> None:
    limit = RateLimit("sliding 3/day", on_denied=lambda _, __: page.inline("JSONResponse(", JSONResponse=JSONResponse))
    limit.limiter.charge("192.0.2.1", 3)
    denied = call(limit.asgi(PlainTextResponse()))
    assert (denied.status, json.loads(denied.body)) == (402, {"error": "upgrade"})
    expected = {("retry-after", "86400"), ("ratelimit", '"default";a=0;w=86400;r=0;t=86400')}
    assert expected <= set(denied.headers)


@pytest.mark.parametrize("is_in_group", [False, True])
def test_logging_denials(site: Site, caplog: pytest.LogCaptureFixture, is_in_group: bool) -> None:
    if is_in_group:
        group: Limits = site.page.inline("Limits(on_denied")
        site.page["logged"] = group.limit("sliding 5/minute", name=uuid.uuid4().hex, key=site.page["client_ip"])
    app = site.serve("logged")
    assert passed(app, times=5, **via_proxy("203.0.113.9")) == 5
    caplog.clear()
    denied = call(app, **via_proxy("203.0.113.9"))
    assert (denied.status, json.loads(denied.body)["status"]) == (429, 429)
    lines = [record.getMessage() for record in caplog.records if record.name in ("shop", "ratelimit")]
    assert lines == [site.page.inline("denied 203", "{!r}")]


def test_one_notification_for_each_client(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    app = site.serve("notified")
    assert [passed(app, **via_proxy(address)) for address in ("203.0.113.1", "203.0.113.2")] == [5, 5]
    assert [record.name for record in caplog.records].count("shop") == 2


def test_the_remaining_requests(site: Site) -> None:
    app = site.serve("per_address", "polite", handler=site.page["remaining"])
    assert call(app).body == b"4"
    with limits_off():
        assert call(app).body == b"None"


def test_no_remaining_requests_are_shown_while_the_store_is_down(site: Site) -> None:
    def fail(*_: object) -> int:
        raise ConnectionError

    site.page["open"] = RateLimit("5/day", name="open", store=fail)
    answer = call(site.serve("open", handler=site.page["remaining"]))
    assert (answer.status, answer.body) == (200, b"None")


def test_a_reset_in_the_handler_forgives_one_user(site: Site) -> None:
    site.page["codes"].clear()
    codes = iter(["0"] * 5 + ["314159"] + ["0"] * 3)
    app = site.serve("attempts", handler=lambda request: site.page["confirm"](request, next(codes)))
    assert [passed(app, **via_proxy("203.0.113.1", user)) for user in (43, 42, 43)] == [3, 6, 0]
    assert site.page["codes"].usage(43)[0].used == 3


def test_a_reset_from_elsewhere(site: Site) -> None:
    app = site.serve("attempts")
    for _ in range(2):
        site.page["unblock"](42)
        assert passed(app, **via_proxy("203.0.113.1", user=42)) == 3


def test_settling(site: Site) -> None:
    tokens = site.page["tokens"]
    app = site.serve("tokens", handler=site.page["complete"])
    assert ";a=9000;" in dict(call(app).headers)["ratelimit"]
    assert (tokens.limiter.remaining("192.0.2.1"), passed(app)) == (7000, 3)
    call(site.serve("tokens", handler=lambda request: tokens.settle(request, 3)), peer="192.0.2.2")
    assert tokens.limiter.remaining("192.0.2.2") == 9997


def test_a_soft_limit(site: Site) -> None:
    app = site.serve("soft", handler=site.page["news"])
    assert [call(app).body for _ in range(4)] == [b"fresh"] * 3 + [b"cached"]


def test_requests_wait_for_their_turn(page: Page) -> None:
    clock = ratelimit.ManualClock()
    page["pace"] = ratelimit.Limiter(page["pace"].policies, clock=clock)
    request = Request({"type": "http", "client": ("192.0.2.1", 1), "headers": []})

    async def send() -> None:
        turns = [asyncio.create_task(page["wait_for_turn"](request)) for _ in range(7)]
        for started in (5, 6, 7):
            await asyncio.gather(*turns[:started])
            assert not any(turn.done() for turn in turns[started:])
            clock.advance(1000)

    asyncio.run(send())


def test_a_request_that_would_wait_too_long_is_denied(page: Page) -> None:
    async def view(request: Request) -> None:
        await page["wait_for_turn"](request)

    app = FastAPI()
    app.add_middleware(RateLimitMiddleware)
    app.get("/")(view)
    page["pace"].block("192.0.2.1", seconds=11)
    assert [call(app, peer=peer).status for peer in ("192.0.2.1", "192.0.2.2")] == [429, 200]
    with django_site("asgi", [path("", view)]) as site:
        assert call(site).status == 429
