"""The list of each route's limits. tests/peers compares it with what generated applications charge."""

import io

import fastapi
import flask
import flask_restful
import pytest
from django.core.management import call_command
from django.http import HttpResponse
from django.urls import include, path
from django.utils.decorators import method_decorator
from django.views import View
from flask.views import MethodView
from interfaces import django_site, passed
from ninja import NinjaAPI
from rest_framework.routers import SimpleRouter
from rest_framework.views import APIView
from rest_framework.viewsets import ViewSet
from starlette.middleware import Middleware
from starlette.routing import Route

from ratelimit import Concurrency
from ratelimit.testing import limits_off, route_limits
from ratelimit.web import Limits, RateLimit, RateLimitMiddleware, exempt


def named(name, **options):
    return RateLimit("5/minute", name=name, **options)


def names(app=None):
    return {route: " ".join(limit.name for limit in limits) for route, limits in route_limits(app).items()}


def test_flask():
    class Items(flask_restful.Resource):
        method_decorators = (named("items").flask,)

        def get(self): ...

    app, api, limits = flask.Flask("app"), flask.Blueprint("api", "api"), Limits(store="memory://")
    app.config["RATELIMIT_DEFAULT"] = "100/minute"
    named("api", override_defaults=True).init_app(app, blueprint=api)
    limits.init_app(app)
    login = named("login", methods=["POST"], override_defaults=True)
    api.add_url_rule("/login", "login", named("outer").flask(login.flask(lambda: "")), methods=["GET", "POST"])
    app.add_url_rule("/free", "free", exempt(named("new", dry_run=True).flask(lambda: "")))
    app.add_url_rule("/jobs", "jobs", RateLimit(Concurrency(2), name="jobs").flask(lambda: ""), methods=["PUT", "POST"])
    flask_restful.Api(app).add_resource(Items, "/items")
    app.register_blueprint(api, url_prefix="/v1")
    assert app.test_cli_runner().invoke(args="limits").output.splitlines() == [
        "Route                    Methods   Limits",
        "/free                    GET       NO LIMIT | new: fixed 5/minute (dry_run)",
        "/items                   GET       default: fixed 100/minute (per_route) | items: fixed 5/minute",
        "/jobs                    POST,PUT  default: fixed 100/minute (per_route) | jobs: 2 in flight",
        "/static/<path:filename>  GET       NO LIMIT",
        "/v1/login                GET       api: fixed 5/minute | outer: fixed 5/minute",
        "/v1/login                POST      outer: fixed 5/minute | login: fixed 5/minute",
        "",
        "Routes with a method that has no limit: 2 of 5",
    ]
    app.wsgi_app = named("all").wsgi(app.wsgi_app)
    limits.enabled = False
    with limits_off():
        assert (names(app)["GET /free"], names(app)["GET /items"]) == ("all", "all items")


def test_flask_keeps_a_command_of_the_application_and_shows_a_decorator_above_the_route():
    app = flask.Flask("app", static_folder=None)
    app.cli.command("limits")(lambda: print("mine"))
    Limits(store="memory://").init_app(app)
    named("above").flask(app.route("/")(lambda: ""))
    assert (app.test_cli_runner().invoke(args="limits").output, names(app)) == ("mine\n", {"GET /": "above"})


def test_fastapi():
    page = Route("/page", exempt(lambda _: ""), middleware=[Middleware(RateLimitMiddleware, limit=named("page"))])
    app, inner = fastapi.FastAPI(openapi_url=None), fastapi.FastAPI(openapi_url=None, routes=[page])
    app.add_middleware(RateLimitMiddleware, limit="100/minute")
    inner.add_middleware(named("inner").asgi)
    inner.websocket("/chat")(lambda: "")
    router = fastapi.APIRouter(dependencies=[named("router", per_route=True).fastapi()])
    router.get("/items/{number}")(lambda: "")
    router.get("/free")(exempt(lambda: ""))
    own = [named("login", override_defaults=True).fastapi(), fastapi.Depends(named("account", per_route=True).fastapi)]
    router.post("/login", dependencies=own)(lambda: "")
    app.include_router(router, prefix="/v1")
    app.mount("/inner", inner)
    assert names(named("all", overridable=False).asgi(app)) == {
        "GET /v1/items/{number}": "all default router",
        "GET /v1/free": "",
        "POST /v1/login": "all login account",
        "GET /inner/page": "page",
        "WEBSOCKET /inner/chat": "all default inner",
    }


def test_django():
    @named("class").django
    class Login(View):
        def get(self, request): ...
        @method_decorator(named("login", override_defaults=True).django)
        def post(self, request): ...

    class Items(ViewSet):
        throttle_classes = (named("items", override_defaults=True).drf,)

        def list(self, request): ...

    router, api = SimpleRouter(), NinjaAPI(urls_namespace="listing", docs_url=None, openapi_url=None)
    router.register("items", Items, "items")
    api.put("/sum")(named("sum").django(lambda request: 1))
    urls = [path("login", Login.as_view()), path("v1/", include(router.urls)), path("v2/", api.urls)]
    urls.append(path("free", exempt(lambda request: HttpResponse())))
    with django_site("wsgi", urls, RATELIMIT="100/minute"):
        expected = {"GET /login": "default class", "POST /login": "class login", "GET /v1/items/$": "items"}
        assert names().items() >= {**expected, "PUT /v2/sum": "default sum", "DELETE /free": ""}.items()
    with django_site("wsgi", urls[-1:], RATELIMIT="1/day", MIDDLEWARE=[], INSTALLED_APPS=["ratelimit.web.django"]):
        assert "/free  GET,POST,PUT,PATCH,DELETE  NO LIMIT" in call_command("limits", stdout=io.StringIO())
    # Without the middleware, the setting has no effect.
    with django_site("wsgi", urls, RATELIMIT="1/day", MIDDLEWARE=[]):
        assert names()["GET /login"] == "class"


def test_a_limit_that_the_framework_ignores_is_not_listed():
    closed = RateLimit("0/day")
    members = {"method_decorators": {"get": [closed.flask]}, "get": lambda self: ""}
    app = flask.Flask("app", static_folder=None)
    flask_restful.Api(app).add_resource(type("Items", (flask_restful.Resource,), members), "/resource")
    app.add_url_rule("/view", view_func=type("Page", (MethodView,), members).as_view("view"))
    app.route("/off")(RateLimit(Limits(enabled=False).shared("0/day", name="off")).flask(lambda: ""))
    assert names(app) == {"GET /resource": "default", "HEAD /resource": "", "GET /view": "", "GET /off": ""}
    assert [passed(app, *reversed(route.split())) for route in names(app)] == [0, 8, 8, 8]

    members = {"throttle_classes": [closed.drf], "get": lambda self, request: HttpResponse()}
    selecting = type("Items", (APIView,), {**members, "get_throttles": lambda self: []})
    urls = [path("plain", type("Page", (View,), members).as_view()), path("selecting", selecting.as_view())]
    with django_site("wsgi", urls) as site:
        assert names() == {"GET /plain": "", "GET /selecting": ""}
        assert passed(site, "/plain") == passed(site, "/selecting") == 8


def test_another_object_is_an_error():
    with pytest.raises(TypeError, match="app is Blueprint, must be a Flask, FastAPI or Starlette application"):
        route_limits(flask.Blueprint("api", "api"))
