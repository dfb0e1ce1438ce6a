"""The denylist and the ban of docs/guides/recipes.md keep a client off the routes that the page says."""

import json
from contextlib import closing
from typing import Any

import pytest
from conftest import Redis
from interfaces import Request, call, environ_of, passed, warns
from interpreter import said
from pasted_recipes import OTHER_ROUTES, SITE_LIMIT, Change, Recipe, inline, paste, via_proxy
from pasted_recipes import recipe as recipe

BANNED = "203.0.113.9"
PREFLIGHT = [("origin", b"https://app.example"), ("access-control-request-method", b"GET")]


def attached_like_a_ban(framework: str, name: str) -> str:
    return {
        "FastAPI": "app.add_middleware(RateLimitMiddleware, limit=bans)",
        "Flask": inline("bans.init_app").replace("(app)", "(flask_app)"),
        "Django": inline("deny_banned ="),
    }[framework].replace("bans", name)


@paste("Exempt or deny some addresses")
def test_a_denylist(recipe: Recipe) -> None:
    attached = (attached_like_a_ban("FastAPI", "denylist"), attached_like_a_ban(recipe.framework, "denylist"))
    app = recipe.start(attached, more=OTHER_ROUTES, middleware="deny_banned")
    for address in ("198.51.100.7", "::ffff:198.51.100.7", "64:ff9b::198.51.100.7", "2001:db8:bad:1::7"):
        forged = [via_proxy(f"192.0.2.1, {address}"), via_proxy("192.0.2.1", peer=address)]
        for client in [{"peer": address}, via_proxy(address), *forged]:
            assert [call(app, url, **client).status for url in ("/", "/own")] == [429, 429]
    assert "retry-after" not in dict(call(app, peer="198.51.100.7").headers)
    assert call(app, "/health", peer="198.51.100.7").status == (429 if recipe.framework == "Django" else 200)
    for client in ({"peer": "198.51.101.7"}, {"peer": None}, via_proxy("198.51.100.7, 2001:db8:1::7")):
        assert passed(app, **client) == 8


def with_bans(recipe: Recipe, *changes: Change) -> Any:
    line = "app.add_middleware(RateLimitMiddleware, limit=bans)"
    attached = SITE_LIMIT.replace("100/", "5/") + attached_like_a_ban(recipe.framework, "bans")
    return recipe.start((line, attached), *changes, more=OTHER_ROUTES, middleware="deny_banned")


@paste("Ban a client")
def test_a_ban_covers_a_route_with_its_own_limit(recipe: Recipe) -> None:
    app = with_bans(recipe)
    for url in ("/", "/own"):
        denied = call(app, url, peer=BANNED)
        assert (denied.status, dict(denied.headers)["retry-after"]) == (429, "3600")
    assert dict(call(app, peer="192.0.2.2").headers)["ratelimit-policy"] == '"api";q=5;w=60'
    assert [passed(app, url) for url in ("/", "/own")] == [5, 7]
    eval(inline("banned.reset"), recipe.names)
    assert [passed(app, url, peer=BANNED) for url in ("/", "/own")] == [5, 7]


@paste("Ban a client")
def test_a_ban_ends_and_takes_one_key(recipe: Recipe) -> None:
    app = with_bans(recipe)
    for network in (json.loads(inline('"2001:db8:1:2::/64"')), "192.0.2.0/24"):
        recipe["banned"].block(network, seconds=3600)
    recipe.clock.advance(3_599_000)
    assert [call(app, peer=peer).status for peer in (BANNED, "2001:db8:1:2::7", "192.0.2.1")] == [429, 429, 200]
    recipe.clock.advance(1000)
    assert call(app, peer=BANNED).status == 200


@paste("Ban a client")
def test_a_block_in_the_limit_of_the_application_is_no_ban(recipe: Recipe) -> None:
    app = with_bans(recipe, ("banned.block", "limit.limiter.block"))
    assert [call(app, url, peer=BANNED).status for url in ("/", "/own")] == [429, 200]


@paste("Ban a client")
@pytest.mark.parametrize("counts_preflights", [False, True])
def test_what_escapes_a_ban(recipe: Recipe, counts_preflights: bool) -> None:
    app = with_bans(recipe, ('fields="off"', f'fields="off", count_preflight={counts_preflights}'))
    urls = ["/", "/own", "/health", "/unknown", "/static/site.css", "/openapi.json"]
    escaped = [url for url in urls if call(app, url, peer=BANNED).status != 429]
    assert escaped == ([] if recipe.framework == "Django" else ["/health"])
    assert call(app, "/", "DELETE", peer=BANNED).status == 429
    assert (call(app, "/", "OPTIONS", peer=BANNED, lines=PREFLIGHT).status == 429) == counts_preflights


@paste("Ban a client")
def test_workers_share_their_bans(recipe: Recipe, own_redis: Redis) -> None:
    recipe.store = own_redis.url
    app = with_bans(recipe, ("banned.block", "# banned.block"))
    # In another process, because limiters of one process share what they remember of the store.
    banned = f"shared('1000000/second', name='{recipe.prefix}.bans', store={own_redis.url!r})"
    said(f"from ratelimit import shared\nfor key in ({BANNED!r}, '192.0.2.7'): {banned}.block(key, seconds=3600)")
    assert [call(app, "/own", peer=peer).status for peer in (BANNED, "192.0.2.1")] == [429, 200]
    own_redis.kill()
    # The worker has seen only the first of these bans.
    assert [call(app, "/own", peer=peer).status for peer in (BANNED, "192.0.2.7")] == [429, 200]


@paste("Ban a client")
def test_a_ban_holds_behind_a_proxy_in_a_group_that_counts_per_route(
    recipe: Recipe, caplog: pytest.LogCaptureFixture
) -> None:
    with warns(caplog):
        app = with_bans(recipe, ("key=client_ip,", "key=client_ip, per_route=True, override_defaults=True,"))
        assert [passed(app, url, **via_proxy(f"192.0.2.1, {BANNED}")) for url in ("/", "/own")] == [0, 0]
        assert [passed(app, url, **via_proxy(f"{BANNED}, 192.0.2.1")) for url in ("/", "/own")] == [5, 7]


@paste("Ban a client", "Django")
def test_a_ban_does_not_delay_the_release_of_a_place(recipe: Recipe) -> None:
    app = with_bans(recipe, ('"sliding 5/minute"', "ratelimit.Concurrency(1)"))
    unsent = app(environ_of(Request()) | {"PATH_INFO": "/", "REQUEST_METHOD": "GET"}, lambda *_: None)
    with closing(unsent):
        assert [call(app, peer=peer).status for peer in ("192.0.2.1", BANNED)] == [200, 429]
