"""A named limit has one counter per application, with or without a store."""

from typing import Any

import pytest
from interfaces import passed, warns
from litestar import Litestar, Router, get
from litestar.middleware import DefineMiddleware
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.responses import Response
from starlette.routing import Route

from ratelimit import Policy
from ratelimit.web import RateLimitMiddleware

THREE = "sliding 3/day"


def starlette(first: dict[str, Any], second: dict[str, Any]) -> Any:
    routes = {"/a": first, "/b": second}.items()
    return Starlette(
        routes=[Route(path, Response(), middleware=[Middleware(RateLimitMiddleware, **its)]) for path, its in routes]
    )


def litestar(options: dict[str, Any], is_on_routes: bool = False) -> Any:
    def route(path: str) -> Any:
        @get(path, middleware=middleware if is_on_routes else None)
        async def page() -> str:
            return "hello"

        return page

    middleware = [DefineMiddleware(RateLimitMiddleware, **options)]
    return Litestar([route("/a"), route("/b")], middleware=None if is_on_routes else middleware, logging_config=None)


def counts(app: Any) -> list[int]:
    return [passed(app, "/a"), passed(app, "/b")]


@pytest.mark.parametrize("limit", [THREE, lambda _: THREE])
def test_routes_share_a_name_and_applications_do_not(limit: Any, caplog: Any) -> None:
    named = {"limit": limit, "name": "codes"}
    with warns(caplog):
        apps = [starlette(named, named), starlette(named, named), litestar(named), litestar(named)]
        assert [counts(app) for app in apps] == [[3, 0]] * 4


@pytest.mark.parametrize("limit", [THREE, [Policy(THREE)], lambda _: THREE])
def test_an_unnamed_limit_in_litestar_has_one_counter_where_it_is_declared(limit: Any, caplog: Any) -> None:
    async def page() -> None: ...

    middleware = [DefineMiddleware(RateLimitMiddleware, limit=limit)]
    routers = [Router(path, route_handlers=[get()(page), get("/2")(page)], middleware=middleware) for path in "ab"]
    with warns(caplog):
        assert counts(litestar({"limit": limit})) == [3, 0]
        app = Litestar(routers, logging_config=None)
        assert [*counts(app), passed(app, "/a/2")] == [3, 3, 0]


def test_other_limits_of_routes_are_separate(caplog: Any) -> None:
    named = {"limit": THREE, "name": "codes"}
    with warns(caplog):
        assert counts(starlette({"limit": THREE}, {"limit": THREE})) == [3, 3]
        assert counts(litestar({"limit": THREE}, is_on_routes=True)) == [3, 3]
        assert counts(starlette(named, named | {"limit": "sliding 4/day"})) == [3, 4]


def test_a_limit_that_is_split_against_its_intent_warns(caplog: Any) -> None:
    named = {"limit": THREE, "name": "codes"}
    with warns(caplog, "split_over_routes"):
        assert counts(starlette(named, named | {"lockout_ms": 1000})) == [3, 3]
    with warns(caplog, "split_over_routes"):
        assert counts(starlette(named | {"dry_run": True}, named)) == [8, 3]
