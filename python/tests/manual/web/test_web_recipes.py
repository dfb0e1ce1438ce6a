"""Each recipe of docs/guides/recipes.md and examples/recipes does what it says, in FastAPI, Flask and Django."""

import asyncio
import hmac
import json
import uuid
from types import SimpleNamespace
from typing import Any

import httpx
import manual
import pytest
from conftest import Redis, eventually
from django.http import HttpResponse
from django.urls import path
from extract_python import pasted
from fastapi.responses import JSONResponse, PlainTextResponse
from interfaces import call, django_site, passed, warns
from pasted_recipes import (
    EXAMPLES,
    LONG_WINDOW,
    OTHER_ROUTES,
    RECIPES,
    SITE_LIMIT,
    Change,
    Recipe,
    example,
    inline,
    paste,
    recipes_of,
    untested,
    via_proxy,
)
from pasted_recipes import recipe as recipe
from redis import Redis as Client
from rest_framework.authentication import BaseAuthentication
from rest_framework.views import APIView

from ratelimit.testing import limits_off
from ratelimit.web import RateLimit

PAGE = "docs/guides/recipes.md"
ADA = [("x-token", b"ada-secret")]
INVENTED = [("x-token", b"invented")]


def test_each_recipe_has_a_test() -> None:
    assert untested(PAGE, "test_web_recipes.py", "test_ban_recipes.py") == []
    assert {file.name for file in (manual.ROOT / "examples/recipes").glob("*.py")} == set(EXAMPLES.values())


@paste("Your configuration")
def test_workers_share_a_limit(recipe: Recipe, redis: Redis) -> None:
    recipe.store = redis.url
    assert passed(recipe.start(LONG_WINDOW), times=97) == 97
    assert passed(recipe.start(LONG_WINDOW)) == 3


@pytest.mark.parametrize("recipe", [(each, "FastAPI") for each in recipes_of(PAGE) | EXAMPLES], indirect=True, ids=str)
def test_a_recipe_keeps_the_proxies_and_the_store(
    recipe: Recipe, redis: Redis, client: Client, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SITE_SECRET", "open sesame")
    recipe.store = redis.url
    request = via_proxy("203.0.113.1")
    request["lines"] += [*ADA, ("x-api-key", b"key-of-ada")]
    with warns(caplog):
        app = recipe.start(LONG_WINDOW, more="" if 'name="api"' in pasted(RECIPES[recipe.title]) else SITE_LIMIT)
        for url, methods in app.openapi()["paths"].items():
            assert [call(app, url, method.upper(), **request).status for method in methods] == [200]
    assert client.keys(f"*{recipe.prefix}*api*")


USERS = "Limit each user, and guests by address"


def with_users(recipe: Recipe, *changes: Change) -> Any:
    user_id = {"FastAPI": "request.state.user_id", "Flask": inline("g.user_id"), "Django": inline("request.user.pk")}
    return recipe.start(("request.state.user_id", user_id[recipe.framework]), *changes)


@paste(USERS)
def test_users_and_guests(recipe: Recipe) -> None:
    app = with_users(recipe)
    assert [passed(app, "/search", times=21, peer=peer) for peer in ("192.0.2.1", "192.0.2.2")] == [20, 20]
    assert call(app, "/search", lines=INVENTED).status == 429
    assert passed(app, "/search", times=101, lines=ADA) == 100
    assert call(app, "/search", lines=ADA, peer="192.0.2.3").status == 429
    recipe["USER_IDS"]["bob-secret"] = 43
    assert call(app, "/search", lines=[("x-token", b"bob-secret")]).status == 200


@paste(USERS)
def test_guests_who_retry_use_up_the_limit_of_their_address(recipe: Recipe) -> None:
    app = with_users(recipe)
    assert passed(app, "/search", times=299, lines=INVENTED) == 20
    assert passed(app, "/search", lines=ADA) == 1


@paste(USERS)
def test_limiting_only_guests(recipe: Recipe) -> None:
    app = with_users(recipe, ('"sliding 100/minute"', "None"))
    assert [passed(app, "/search", times=101, lines=lines) for lines in (ADA, [])] == [101, 20]


@paste(USERS, "Django")
def test_users_with_the_tokens_of_rest_framework(recipe: Recipe) -> None:
    class Tokens(BaseAuthentication):
        def authenticate(self, request: Any) -> Any:
            return (SimpleNamespace(pk=42), None) if "x-token" in request.headers else None

    with_users(recipe)
    members = {"authentication_classes": [Tokens], "throttle_classes": [eval(inline("per_user.drf"), recipe.names)]}
    view: Any = type("Api", (APIView,), members | {"get": lambda *_: HttpResponse()})
    with django_site("wsgi", [path("", view.as_view())]) as app:
        assert [passed(app, times=22, lines=lines) for lines in ([], ADA)] == [20, 22]


@paste("Limit each API key")
def test_api_keys(recipe: Recipe) -> None:
    key_id = {"FastAPI": "request.state.key_id", "Flask": inline("g.key_id"), "Django": inline("request.key_id")}
    app = recipe.start(("request.state.key_id", key_id[recipe.framework]))
    recipe["per_key"].limiter.charge(1, 997)
    assert [passed(app, "/items", lines=[("x-api-key", key)]) for key in (b"key-of-ada", b"key-of-bob")] == [3, 8]
    assert call(app, "/items", lines=[("x-api-key", b"key-of-ada")], peer="192.0.2.2").status == 429


@paste("Limit each API key", "FastAPI")
def test_invented_api_keys_count_only_towards_the_address(recipe: Recipe) -> None:
    app = recipe.start(("100/minute", "5/minute"), more=SITE_LIMIT)
    assert call(app, "/items").status == 401
    assert [call(app, "/items", lines=[("x-api-key", b"%d" % key)]).status for key in range(5)] == [401] * 4 + [429]
    assert recipe["per_key"].limiter.stats().allowed == 0


@paste("Limit each API key", "FastAPI")
def test_no_api_key_reaches_the_store(recipe: Recipe, redis: Redis, client: Client) -> None:
    recipe.store = redis.url
    assert call(recipe.start(), "/items", lines=[("x-api-key", b"key-of-ada")]).status == 200
    assert recipe["per_key"].limiter.remaining(1) == 999
    assert client.keys("*key-of-ada*") == []


@paste("Count by address and user together")
def test_address_and_user_together(recipe: Recipe) -> None:
    app = recipe.start()
    for peer in ("192.0.2.1", "192.0.2.2"):
        assert [passed(app, times=21, peer=peer, lines=lines) for lines in ([], INVENTED, ADA)] == [20, 0, 20]
    without_guest = recipe.start(('"guest"', "None"))
    assert [passed(without_guest, times=21, lines=lines) for lines in ([], ADA)] == [21, 20]


@paste("Limit all clients together")
def test_one_total(recipe: Recipe) -> None:
    app = recipe.start()
    assert [passed(app, "/export", "POST", peer=f"192.0.2.{number}") for number in range(5)] == [3, 3, 3, 1, 0]
    assert recipe["per_client"].limiter.remaining("192.0.2.4") == 3


@paste("Hash the addresses")
def test_hashed_addresses(recipe: Recipe) -> None:
    app = recipe.start()
    chains = ["203.0.113.1", "192.0.2.9, 203.0.113.1", "2001:db8:1:2::1", "2001:db8:1:2::2", "2001:db8:1:3::1"]
    assert [passed(app, **via_proxy(chain)) for chain in chains] == [5, 0, 5, 0, 5]
    assert passed(app, peer="203.0.113.1") == 0


@paste("Hash the addresses", "FastAPI")
def test_the_store_holds_only_digests(recipe: Recipe, redis: Redis, client: Client) -> None:
    def stored_keys(key: str) -> str:
        recipe.store, recipe.prefix = redis.url, uuid.uuid4().hex
        changes = [LONG_WINDOW, ("key=hashed_ip", f"key={key}")]
        assert [passed(recipe.start(*changes), peer="203.0.113.1") for _ in range(2)] == [5, 0]
        return repr(client.keys(f"*{recipe.prefix}*"))

    assert "203.0.113.1" in stored_keys("client_ip")
    hashed = stored_keys("hashed_ip")
    assert "203.0.113.1" not in hashed
    assert hmac.new(recipe["SECRET"], b"203.0.113.1", "sha256").hexdigest() in hashed


@paste("Exempt or deny some addresses")
def test_an_allowlist(recipe: Recipe) -> None:
    app = recipe.start(("app.add_middleware(RateLimitMiddleware, limit=denylist)", ""))
    for chain in ("203.0.113.7", "2001:db8:1:2::7"):
        assert passed(app, times=21, **via_proxy(chain)) == 21
    for chain in ("203.0.113.7, 198.51.100.1", "2001:db8:2::7", "nonsense"):
        assert passed(app, times=21, **via_proxy(chain)) == 20
    assert passed(app, times=21, **via_proxy("203.0.113.7", peer="192.0.2.1")) == 20
    assert passed(app, times=21, peer=None) == 20


def with_retries(recipe: Recipe, *changes: Change) -> Any:
    status = ("status_code=429", example(recipe.title).inline("status=429"))
    own_lines = {
        "FastAPI": [],
        "Flask": [
            ("Request, Response", "Request\nfrom flask import Response"),
            status,
            ("await attempts.a", "attempts."),
        ],
        "Django": [("Request, Response", "Request\nfrom django.http import HttpResponse as Response"), status],
    }
    return recipe.start(*own_lines[recipe.framework], *changes)


@paste("Make retries count")
def test_a_client_that_keeps_retrying_stays_locked_out(recipe: Recipe) -> None:
    app = with_retries(recipe)
    statuses = []
    for _ in range(30):
        statuses.append(call(app).status)
        recipe.clock.advance(10_000)
    assert statuses == [200] * 5 + [429] * 25
    assert passed(app, times=200) == 0
    waits = [value for name, value in call(app).headers if name == "retry-after"]
    assert (waits, call(app, peer="192.0.2.2").status) == (["60"], 200)
    recipe.clock.advance(60_000)
    assert passed(app) == 5


@paste("Make retries count", "FastAPI")
def test_the_default_retry_after_would_keep_a_client_locked_out(recipe: Recipe) -> None:
    app = with_retries(recipe, (', headers={"retry-after": "60"}', ""))
    for _ in range(5):
        assert call(app).status == 200
        recipe.clock.advance(10_000)
    for _ in range(30):
        denied = call(app)
        assert denied.status == 429
        recipe.clock.advance(1000 * int(dict(denied.headers)["retry-after"]))


@paste("Make retries count", "FastAPI")
def test_a_bucket_would_keep_the_debt(recipe: Recipe) -> None:
    app = with_retries(recipe, ("sliding 5", "bucket 5"))
    assert passed(app, times=105) == 5
    assert recipe["attempts"].peek("192.0.2.1").retry_after > 20 * 60


@paste("Change a limit at runtime")
def test_a_limit_that_changes_at_runtime_keeps_its_counts(recipe: Recipe) -> None:
    app = recipe.start()
    assert passed(app, times=6) == 6
    recipe["flags"]["search"] = 5
    assert call(app).status == 429


@paste("Custom responses")
def test_a_custom_body(recipe: Recipe) -> None:
    app = recipe.start()
    assert passed(app) == 5
    denied = call(app)
    assert (json.loads(denied.body), dict(denied.headers)["retry-after"]) == (json.loads(inline('{"wait"')), "60")


@paste("Custom responses", "FastAPI")
def test_a_custom_status(recipe: Recipe) -> None:
    response = eval(inline("JSONResponse("), {"JSONResponse": JSONResponse})
    limit = RateLimit("sliding 3/day", on_denied=lambda _, __: response)
    limit.limiter.charge("192.0.2.1", 3)
    denied = call(limit.asgi(PlainTextResponse()))
    assert (denied.status, json.loads(denied.body)) == (402, {"error": "upgrade"})
    expected = {("retry-after", "86400"), ("ratelimit", '"default";a=0;w=86400;r=0;t=86400')}
    assert expected <= set(denied.headers)


OPENAPI = "Document the 429 in OpenAPI"


def responses_of(app: Any, url: str) -> Any:
    return json.loads(call(app, "/openapi.json", peer="192.0.2.2").body)["paths"][url]["get"]["responses"]


@paste(OPENAPI, "FastAPI")
def test_the_schema_describes_the_denial(recipe: Recipe) -> None:
    app = recipe.start()
    documented = responses_of(app, "/")["429"]
    assert passed(app) == 5
    headers = dict(call(app).headers)
    assert list(documented["content"]) == [headers["content-type"]]
    assert [headers[name.lower()] for name in documented["headers"]] == ["60"]


@paste(OPENAPI, "FastAPI")
def test_only_the_limit_of_a_route_documents_itself(recipe: Recipe) -> None:
    app = recipe.start(("app.router.responses[429]", "unused"), more=OTHER_ROUTES)
    assert ["429" in responses_of(app, url) for url in ("/", "/own")] == [False, True]


def lines_in(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [record.getMessage() for record in caplog.records if record.name in ("shop", "ratelimit")]


@paste("Log denials")
@pytest.mark.parametrize("is_in_group", [False, True])
def test_logging_denials(recipe: Recipe, caplog: pytest.LogCaptureFixture, is_in_group: bool) -> None:
    in_group = [
        (", on_denied=log_denial", ""),
        ("limits.limit(", f"{inline('Limits(on_denied')}.limit("),
    ]
    app = recipe.start(*in_group) if is_in_group else recipe.start()
    assert passed(app, times=5, peer="203.0.113.9") == 5
    caplog.clear()
    denied = call(app, peer="203.0.113.9")
    assert (denied.status, json.loads(denied.body)["status"]) == (429, 429)
    assert lines_in(caplog) == [inline("denied 203")]


@paste("Log denials")
def test_one_notification_for_each_client(recipe: Recipe, caplog: pytest.LogCaptureFixture) -> None:
    only_once = ("log.warning", f"if {inline('notices.allow')}: log.warning")
    app = recipe.start(only_once, more=f"from ratelimit import Limiter\n{inline('notices =')}\n")
    assert [passed(app, peer=peer) for peer in ("203.0.113.1", "203.0.113.2")] == [5, 5]
    assert [record.name for record in caplog.records].count("shop") == 2


@paste("Read the remaining requests in a handler")
def test_the_remaining_requests(recipe: Recipe) -> None:
    app = recipe.start()
    assert json.loads(call(app, "/quota").body) == json.loads(example(recipe.title).inline('{"remaining"'))
    with limits_off():
        assert json.loads(call(app, "/quota").body) == {"remaining": None}


@paste("Read the remaining requests in a handler", "FastAPI")
def test_the_remaining_requests_are_those_of_the_strictest_limit(recipe: Recipe) -> None:
    app = recipe.start(more='app.add_middleware(RateLimitMiddleware, limit="sliding 100/minute")\n')
    assert json.loads(call(app, "/quota").body) == {"remaining": 4}


@paste("Read the remaining requests in a handler")
def test_no_remaining_requests_are_shown_while_the_store_is_down(recipe: Recipe) -> None:
    down = '"5/day", store=lambda *_: 1 // 0, on_store_error="allow"'
    answer = call(recipe.start(('"sliding 5/minute"', down)), "/quota")
    assert (answer.status, json.loads(answer.body)) == (200, {"remaining": None})


@paste("Degrade instead of denying")
def test_a_soft_limit(recipe: Recipe) -> None:
    app = recipe.start()
    answers = [call(app, "/news") for _ in range(4)]
    assert [(each.status, each.body) for each in answers] == [(200, b'"fresh"')] * 3 + [(200, b'"cached"')]


DELAY = "Delay requests instead of denying"


@paste(DELAY, "FastAPI", "Django")
def test_requests_wait_for_their_turn(recipe: Recipe, monkeypatch: pytest.MonkeyPatch) -> None:
    app = recipe.start()
    pace, keys = recipe["pace"], []

    def aconsume(key: str, timeout: float) -> Any:
        keys.append(key)
        return pace.aconsume(key, timeout=timeout)

    monkeypatch.setitem(recipe.names, "pace", SimpleNamespace(aconsume=aconsume))

    async def send() -> None:
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://test") as client:
            turns = []
            for _ in range(7):
                turns.append(asyncio.create_task(client.get("/search")))
                await eventually(lambda: len(keys) == len(turns))
            for started in (5, 6, 7):
                assert all(response.status_code == 200 for response in await asyncio.gather(*turns[:started]))
                assert not any(turn.done() for turn in turns[started:])
                recipe.clock.advance(1000)

    asyncio.run(send())


@paste(DELAY, "FastAPI", "Django")
def test_a_request_that_would_wait_too_long_is_denied(recipe: Recipe) -> None:
    app = recipe.start()
    recipe["pace"].block("192.0.2.1", seconds=11)
    assert [call(app, "/search", peer=peer).status for peer in ("192.0.2.1", "192.0.2.2")] == [429, 200]
    assert passed(app, times=101, peer="192.0.2.3") == 100


@paste("Settle the true cost")
def test_settling(recipe: Recipe) -> None:
    app = recipe.start()
    assert ";a=9000;" in dict(call(app, "/query", "POST").headers)["ratelimit"]
    assert (recipe["rows"].limiter.remaining("192.0.2.1"), passed(app, "/query", "POST")) == (7000, 3)
    for change, left in [(("3000", "3"), 9997), (("rows.settle(request, 3000)", inline("rows.refund")), 10_000)]:
        call(recipe.start(change), "/query", "POST")
        assert recipe["rows"].limiter.remaining("192.0.2.1") == left


@paste("Settle the true cost")
@pytest.mark.parametrize(("estimate", "first"), [(0, 200), (1, 429)])
def test_a_new_process_denies_a_used_up_client_only_with_an_estimate(recipe: Recipe, estimate: int, first: int) -> None:
    app = recipe.start(("cost=1000", f"cost=lambda: {estimate}"))
    recipe["rows"].limiter.charge("192.0.2.1", 10_000)
    assert [call(app, "/query", "POST").status for _ in range(2)] == [first, 429]


@paste("Reset a client")
def test_a_reset_in_the_handler_forgives_one_user(recipe: Recipe) -> None:
    app = recipe.start()
    recipe["codes"].charge(43, 3)
    codes = ["0", "0", "314159", "0", "0", "0", "314159"]
    assert [call(app, f"/verify/{code}", "POST", lines=ADA).status for code in codes] == [200] * 6 + [429]
    assert (recipe["codes"].remaining(43), call(app, "/verify/0", "POST", lines=INVENTED).status) == (0, 403)


@paste("Reset a client")
def test_a_reset_from_elsewhere(recipe: Recipe) -> None:
    app = recipe.start()
    for _ in range(2):
        assert passed(app, "/verify/0", "POST", lines=ADA) == 3
        eval(example(recipe.title).inline("codes.reset"), recipe.names)
