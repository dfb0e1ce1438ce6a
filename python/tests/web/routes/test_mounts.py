"""The limits of a mounted application find its routes behind any wrapper, and below its own root path."""

import pytest
from fastapi import APIRouter, FastAPI, Response
from interfaces import call, passed
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.routing import Route, Router
from starlette.staticfiles import StaticFiles

from ratelimit import Limiter
from ratelimit.web import RateLimit, RateLimitMiddleware, exempt

pytestmark = pytest.mark.filterwarnings("ignore:The `root_path` parameter is deprecated")

ALL = 8
"""The requests that `passed` sends."""


def function(app):
    async def middleware(scope, receive, send):
        await app(scope, receive, send)

    return middleware


def without_prefix(app, **changes):
    async def middleware(scope, receive, send):
        await app({**scope, "path": scope["path"].removeprefix("/api"), **changes}, receive, send)

    return middleware


class Slotted:
    """Keeps the application in a slot, as Sentry's middleware does."""

    __slots__ = ("app",)

    def __init__(self, app):
        self.app = app

    async def __call__(self, scope, receive, send):
        await self.app(scope, receive, send)


def per_route(limit="sliding 2/hour"):
    return RateLimit(limit, per_route=True)


def create_api(place=None, limit=None, **options):
    limit = limit or per_route()
    api = FastAPI(dependencies=[limit.fastapi()] if place == "dependency" else [], **options)
    api.get("/a")(lambda: "")
    api.get("/b")(lambda: "")
    api.get("/free")(exempt(lambda: ""))
    if place == "middleware":
        api.add_middleware(RateLimitMiddleware, limit=limit)
    return limit.asgi(api) if place == "around" else api


def mounted(prefix, app):
    site = FastAPI()
    site.mount(prefix, app)
    return site


def counts(app, prefix):
    return [passed(app, prefix + url) for url in ("/a", "/b", "/free")]


@pytest.mark.parametrize("wrap", [lambda app: app, function, Slotted])
@pytest.mark.parametrize("place", ["middleware", "around", "dependency"])
def test_a_wrapper_changes_neither_routes_nor_keys(place, wrap):
    limiter = Limiter("sliding 2/hour")
    site = mounted("/{tenant}", wrap(create_api(place, per_route(limiter))))
    assert counts(site, "/one") == [2, 2, ALL]
    assert counts(site, "/two") == [0, 0, ALL]
    assert not limiter.peek(("GET /{tenant}/a", "192.0.2.1"))


@pytest.mark.parametrize("place", ["middleware", "around"])
def test_a_middleware_finds_its_routes_behind_several_mounts(place):
    site = mounted("/api", function(mounted("/v1", function(create_api(place)))))
    assert counts(site, "/api/v1") == [2, 2, ALL]


def test_a_route_behind_a_wrapper_keeps_its_own_limit_although_it_is_exempt():
    api = FastAPI()
    api.get("/own", dependencies=[per_route().fastapi()])(exempt(lambda: ""))
    assert passed(mounted("/api", function(api)), "/api/own") == 2
    own = [Middleware(RateLimitMiddleware, limit=per_route())]
    plain = Starlette(routes=[Route("/own", exempt(lambda _: Response()), middleware=own)])
    assert passed(mounted("/api", function(plain)), "/api/own") == 2


@pytest.mark.parametrize("place", ["middleware", "around", "dependency"])
def test_an_exempt_wrapper_keeps_the_limits_inside_it(place):
    site = mounted("/api", exempt(function(create_api(place))))
    assert counts(RateLimit("sliding 1/hour").asgi(site), "/api") == [2, 2, ALL]


def test_a_mounted_router_behind_a_wrapper_is_not_mistaken_for_its_application():
    api, router = create_api(), APIRouter(dependencies=[per_route().fastapi()])
    router.get("/free")(lambda: "")
    api.mount("/inner", router)
    assert passed(mounted("/api", function(api)), "/api/inner/free") == 2


def test_a_limit_outside_the_wrapper_takes_the_mount_for_one_route():
    site = mounted("/api", function(create_api()))
    site.get("/free")(exempt(lambda: ""))
    site.add_middleware(RateLimitMiddleware, limit=per_route())
    assert counts(site, "/api") == [2, 0, 0]


@pytest.mark.parametrize("place", ["middleware", "around", "dependency"])
@pytest.mark.parametrize(
    "serve", [lambda app: app, lambda app: mounted("/", app), lambda app: mounted("/", function(app))]
)
def test_an_application_has_its_own_root_path(serve, place):
    app = serve(create_api(place, root_path="/v1"))
    assert counts(app, "/v1") == [2, 2, ALL]
    assert counts(app, "") == [0, 0, ALL]


def test_the_limit_of_a_site_follows_the_root_path_of_a_mounted_application():
    assert counts(per_route().asgi(mounted("/", create_api(root_path="/v1"))), "/v1") == [2, 2, ALL]


def test_a_middleware_may_replace_the_root_path_of_its_application():
    def behind_proxy(app):
        return lambda scope, receive, send: app({**scope, "root_path": "/proxy"}, receive, send)

    api = create_api("middleware", root_path="/v1")
    api.add_middleware(behind_proxy)
    assert counts(api, "/proxy") == [2, 2, ALL]
    assert call(api, "/v1/a").status == 404


@pytest.mark.parametrize("wrap", [function, Slotted])
@pytest.mark.parametrize("place", ["middleware", "around"])
def test_an_application_behind_a_wrapper_can_have_mounts_of_its_own(place, wrap):
    limit, api = per_route(), create_api()
    api.mount("/files", Response())
    if place == "middleware":
        api.add_middleware(RateLimitMiddleware, limit=limit)
    site = mounted("/api", wrap(api if place == "middleware" else limit.asgi(api)))
    assert [passed(site, "/api/files/a"), passed(site, "/api/files/b"), passed(site, "/api/a")] == [2, 0, 2]


@pytest.mark.parametrize("has_outer_route", [True, False])
@pytest.mark.parametrize("place", ["middleware", "around", "dependency"])
def test_a_limit_finds_its_routes_behind_a_wrapper_that_strips_its_prefix(place, has_outer_route):
    site = mounted("/api", without_prefix(create_api(place), root_path=""))
    if has_outer_route:
        site.get("/{page:path}")(exempt(lambda: ""))
    assert counts(site, "/api") == [2, 2, ALL]


@pytest.mark.parametrize("changes", [{}, {"root_path": ""}])
@pytest.mark.parametrize("place", ["middleware", "around", "dependency"])
def test_a_stripped_path_is_not_mistaken_for_a_static_file(place, changes, tmp_path):
    site = mounted("/api", without_prefix(create_api(place), **changes))
    site.mount("/", StaticFiles(directory=tmp_path))
    assert counts(site, "/api") == [2, 2, ALL]


@pytest.mark.parametrize("has_outer_route", [True, False])
def test_a_dependency_of_a_mounted_router_stays_behind_a_wrapper_that_strips_its_prefix(has_outer_route):
    users = APIRouter(dependencies=[per_route().fastapi()])
    users.get("/")(lambda: "")
    api = mounted("/users", users)
    api.get("/")(exempt(lambda: ""))
    site = mounted("/api", without_prefix(api, root_path=""))
    if has_outer_route:
        site.get("/{page:path}")(exempt(lambda: ""))
    assert [passed(site, "/api/users/"), passed(site, "/api/")] == [2, ALL]


def test_a_router_that_a_middleware_calls_is_not_mistaken_for_its_application():
    own = [Middleware(RateLimitMiddleware, limit=per_route())]
    router = Router([Route(url, lambda _: Response(), middleware=own) for url in ("/a", "/b")])
    site = Starlette(middleware=[Middleware(lambda app: router)])
    assert [passed(site, "/a"), passed(site, "/b")] == [2, 2]
