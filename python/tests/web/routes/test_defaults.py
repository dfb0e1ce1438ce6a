"""Default limits: a count for each route, routes that are exempt, and limits that replace them."""

from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

import pytest
from django.conf.urls.i18n import i18n_patterns
from django.http import HttpResponse
from django.urls import include, path
from django.utils import translation
from django.utils.decorators import method_decorator
from django.views import View
from django.views.static import serve
from fastapi import APIRouter, Depends, FastAPI, Response
from flask import Blueprint, Flask
from flask.views import MethodView
from interfaces import call, django_site, passed, warns
from rest_framework.decorators import action
from rest_framework.routers import SimpleRouter
from rest_framework.settings import api_settings
from rest_framework.viewsets import ViewSet
from serving import HERE
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles

from ratelimit.web import RateLimit, RateLimitMiddleware, exempt

ALL = 8
"""The requests that `passed` sends."""


def hourly(permits: int, **options: Any) -> RateLimit:
    return RateLimit(f"sliding {permits}/hour", **options)


def fastapi(default: RateLimit, own: RateLimit) -> Any:
    app, group = FastAPI(), APIRouter()
    app.add_middleware(RateLimitMiddleware, limit=default)
    group.get("/items/{number}")(lambda: "")
    exempt(group.get("/free")(lambda: ""))
    group.get("/own", dependencies=[own.fastapi()])(lambda: "")
    app.include_router(group, prefix="/a")
    app.include_router(group, prefix="/b")
    app.mount("/static", StaticFiles(directory=HERE))
    return app


def starlette(default: RateLimit, own: RateLimit) -> Any:
    group = [
        Route("/items/{number}", lambda _: Response()),
        Route("/free", exempt(lambda _: Response())),
        Route("/own", lambda _: Response(), middleware=[Middleware(RateLimitMiddleware, limit=own)]),
    ]
    mounts = [Mount("/a", routes=group), Mount("/b", Starlette(routes=group))]
    return default.asgi(Starlette(routes=[*mounts, Mount("/static", StaticFiles(directory=HERE))]))


def flask(default: RateLimit, own: RateLimit) -> Any:
    app, group = Flask("app"), Blueprint("group", "group")
    default.init_app(app)
    group.add_url_rule("/items/<number>", "item", lambda number: "")
    group.add_url_rule("/free", "free", exempt(lambda: ""))
    group.add_url_rule("/own", "own", own.flask(lambda: ""))
    for name in "ab":
        app.register_blueprint(group, name=name, url_prefix=f"/{name}")
    return app


def django_urls(own: RateLimit) -> list[Any]:
    @method_decorator(own.django, name="dispatch")
    class Own(View):
        def get(self, _: Any) -> HttpResponse:
            return HttpResponse()

    group = [
        path("items/<number>", lambda _, number: HttpResponse()),
        path("free", exempt(lambda _: HttpResponse())),
        path("own", Own.as_view()),
    ]
    return [
        path("a/", include(group)),
        path("b/", include(group)),
        path("static/<path>", serve, {"document_root": HERE}),
    ]


@pytest.fixture(params=[fastapi, starlette, flask, "wsgi", "asgi"])
def make(request: pytest.FixtureRequest) -> Iterator[Any]:
    """Makes the same application in each framework, of its default limit and that of the route /a/own."""
    with ExitStack() as sites:

        def django(default: RateLimit, own: RateLimit) -> Any:
            return sites.enter_context(django_site(request.param, django_urls(own), RATELIMIT=default))

        yield request.param if callable(request.param) else django


def test_each_route_counts_apart_and_static_files_do_not(make: Any, caplog: Any) -> None:
    app = make(hourly(2, per_route=True), hourly(5))
    with warns(caplog):
        assert [passed(app, url) for url in ("/a/items/1", "/a/items/2", "/b/items/1", "/a/own")] == [2, 0, 2, 2]
        assert passed(app, "/a/items/1", peer="192.0.2.2") == 2
        assert [call(app, f"/invented/{number}").status for number in range(3)] == [404, 404, 429]
        assert [call(app, "/static/missing.css").status for _ in range(3)] == [404] * 3


@pytest.mark.parametrize("per_route", [False, True])
def test_a_route_is_exempt_or_replaces_the_default(make: Any, per_route: bool, caplog: Any) -> None:
    app = make(hourly(2, per_route=per_route), hourly(5, override_defaults=True))
    with warns(caplog):
        assert [passed(app, url) for url in ("/a/free", "/a/own", "/a/items/1", "/b/free")] == [ALL, 5, 2, ALL]


@pytest.mark.parametrize("options", [{"enabled": False}, {"dry_run": True}])
def test_a_limit_that_refuses_nothing_replaces_nothing(make: Any, options: Any) -> None:
    assert passed(make(hourly(2), hourly(5, override_defaults=True, **options)), "/a/own") == 2


def test_a_limit_that_is_not_overridable_yields_only_to_exempt(make: Any, caplog: Any) -> None:
    app = make(hourly(7, overridable=False), hourly(5, override_defaults=True))
    with warns(caplog):
        assert [passed(app, url) for url in ("/a/free", "/a/own", "/a/items/1", "/b/free")] == [ALL, 5, 2, ALL]


def test_overridable_belongs_to_the_limit_that_is_attached(caplog: Any) -> None:
    with pytest.raises(TypeError, match="overridable is 'no', must be True or False"):
        hourly(2, overridable="no")
    plan = hourly(2, overridable=False)
    with warns(caplog, "ignored_option"):
        assert passed(RateLimit(lambda _: plan).asgi(Response())) == 2


def test_an_exempt_route_keeps_its_own_limit() -> None:
    own = [Middleware(RateLimitMiddleware, limit=hourly(5))]
    assert passed(hourly(2).asgi(Starlette(routes=[Route("/", exempt(lambda _: Response()), middleware=own)]))) == 5


def test_a_dependency_of_a_mounted_application_counts_each_route_apart() -> None:
    app, inner = FastAPI(), FastAPI(dependencies=[hourly(2, per_route=True).fastapi()])
    inner.get("/one")(lambda: "")
    inner.get("/two")(lambda: "")
    inner.get("/free")(exempt(lambda: ""))
    app.mount("/{tenant}", inner)
    assert [passed(app, url) for url in ("/a/one", "/b/one", "/a/two", "/a/free")] == [2, 0, 2, ALL]


@pytest.mark.parametrize("place", ["application", "router", "inclusion"])
def test_only_the_dependency_of_a_router_is_a_default(place: str) -> None:
    def at(level: str) -> list[Any]:
        return [hourly(2, per_route=True).fastapi()] if level == place else []

    own, replacing = hourly(3, per_route=True), hourly(5, override_defaults=True)
    app, router, reused = FastAPI(dependencies=at("application")), APIRouter(dependencies=at("router")), own.fastapi()
    router.get("/plain")(lambda: "")
    router.get("/free")(exempt(lambda: ""))
    router.get("/exempt", dependencies=[reused])(exempt(lambda: ""))
    router.get("/both", dependencies=[replacing.fastapi(), reused])(lambda: "")
    router.get("/wrapped", dependencies=[Depends(own.fastapi)])(exempt(lambda: ""))
    router.get("/parameter")(exempt(lambda _=reused: ""))
    app.include_router(router, dependencies=at("inclusion"))
    urls = ("/plain", "/free", "/exempt", "/both", "/wrapped", "/parameter")
    assert [passed(app, url) for url in urls] == [2, ALL, 3, 3, 3, 3]


def test_blueprints_and_classes_of_flask() -> None:
    @exempt
    class Free(MethodView):
        def get(self) -> str:
            return ""

    class Child(Free):
        @exempt
        def post(self) -> str:
            return ""

    app, free, own = Flask("app"), exempt(Blueprint("free", "free")), Blueprint("own", "own")
    hourly(2, per_route=True).init_app(app)
    hourly(5, override_defaults=True).init_app(own)
    own.add_url_rule("/class", view_func=Free.as_view("class"))
    for group in (free, own):
        group.get(f"/{group.name}")(lambda: "")
        app.register_blueprint(group)
    app.add_url_rule("/child", view_func=Child.as_view("child"))
    assert [passed(app, url) for url in ("/free", "/own", "/class", "/child")] == [ALL, 5, ALL, 2]
    assert passed(app, "/child", "POST") == ALL


@pytest.mark.parametrize("place", ["middleware", "throttle"])
def test_view_sets_of_the_rest_framework(place: str, monkeypatch: pytest.MonkeyPatch) -> None:
    default = hourly(2, per_route=True)
    monkeypatch.setattr(api_settings, "DEFAULT_THROTTLE_CLASSES", [default.drf] if place == "throttle" else [])

    class Items(ViewSet):
        throttle_classes = api_settings.DEFAULT_THROTTLE_CLASSES

        @exempt
        def list(self, _: Any) -> HttpResponse:
            return HttpResponse()

        def retrieve(self, _: Any, pk: str) -> HttpResponse:
            return HttpResponse()

        @action(detail=False, throttle_classes=[hourly(5, override_defaults=True).drf])
        def own(self, _: Any) -> HttpResponse:
            return HttpResponse()

    router = SimpleRouter()
    router.register("", Items, "items")
    with django_site("wsgi", router.urls, **({"RATELIMIT": default} if place == "middleware" else {})) as app:
        assert [passed(app, url) for url in ("/", "/1/", "/2/", "/own/")] == [ALL, 2, 0, 5]


def test_the_languages_of_a_route_count_together() -> None:
    urls = i18n_patterns(path("", lambda _: HttpResponse()))
    middleware = ["django.middleware.locale.LocaleMiddleware", "ratelimit.web.django.RateLimitMiddleware"]
    site = django_site("wsgi", urls, MIDDLEWARE=middleware, RATELIMIT=hourly(2, per_route=True))
    with translation.override("en"), site as app:
        assert [passed(app, url) for url in ("/de/", "/fr/")] == [2, 0]


def test_what_needs_routes_says_so_where_it_has_none(caplog: Any) -> None:
    with pytest.raises(TypeError, match="per_route needs routes"):
        hourly(2, per_route=True).wsgi(Flask("app"))
    with pytest.raises(TypeError, match="exempt got APIRouter"):
        exempt(APIRouter())
    with warns(caplog, "ignored_option"):
        assert passed(hourly(2, per_route=True).asgi(Response())) == 2
    app, hidden = Flask("app"), hourly(5, override_defaults=True).flask(lambda: "")
    hourly(2).init_app(app)
    app.get("/")(lambda: hidden())
    with warns(caplog, "ignored_option"):
        assert passed(app) == 2
