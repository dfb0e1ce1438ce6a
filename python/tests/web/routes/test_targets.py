"""Each attach method, given each kind of object, limits it or fails at startup with what to write."""

from typing import Annotated, Any

import flask_restful
import pytest
from django.core.handlers.wsgi import WSGIHandler
from django.http import HttpResponse
from django.urls import include, path
from django.views import View
from fastapi import APIRouter, Depends, FastAPI
from flask import Blueprint, Flask
from flask.views import MethodView
from interfaces import django_site, passed
from rest_framework.views import APIView

from ratelimit.web import RateLimit, RateLimitMiddleware

TWO = "sliding 2/hour"

WRONG = [
    (lambda: Flask("app"), "asgi django fastapi", r"a Flask application. Write limit.init_app\(app\)"),
    (lambda: Blueprint("a", "a"), "asgi wsgi django fastapi", r"Write limit.init_app\(blueprint\)"),
    (lambda: Flask("app").wsgi_app, "asgi flask init_app django", "got the function wsgi_app"),
    (flask_restful.Api, "asgi wsgi flask init_app", "Pass its application or blueprint to limit.init_app"),
    (lambda: MethodView, "asgi wsgi init_app django fastapi", "Write @limit.flask"),
    (FastAPI, "wsgi flask init_app django fastapi", r"Write app.add_middleware\(RateLimitMiddleware"),
    (APIRouter, "wsgi flask init_app django fastapi", r"Write APIRouter\(dependencies="),
    (WSGIHandler, "asgi flask init_app django fastapi", "to MIDDLEWARE"),
    (lambda: View, "asgi wsgi flask init_app fastapi", "Write @limit.django"),
    (lambda: APIView, "drf", r"Write throttle_classes = \[limit.drf\]"),
    (lambda: include([]), "django", "got tuple. Put @limit.django on"),
    (lambda: dict, "flask django", "got the class dict. Put @limit"),
    (lambda: lambda: "", "django", "function that takes the request"),
    (lambda: lambda request: "", "asgi wsgi init_app", "For one view write @limit.flask"),
    (lambda: lambda request: "", "fastapi", r"Write dependencies=\[limit.fastapi\(\)\]"),
]


@pytest.mark.parametrize(("make", "methods", "advice"), WRONG)
def test_the_wrong_object_is_an_error_that_says_what_to_write(make: Any, methods: str, advice: str) -> None:
    for method in methods.split():
        attach = getattr(RateLimit(TWO), method)
        for spelling in (attach, attach()) if method in ("fastapi", "drf") else (attach,):
            with pytest.raises(TypeError, match=f"limit.{method} .*{advice}|limit.{method} {advice}"):
                spelling(make())


@pytest.mark.parametrize(("method", "error"), [("flask", RuntimeError), ("django", TypeError)])
def test_a_handler_of_another_framework_says_what_to_write_when_called(method: str, error: type[Exception]) -> None:
    with pytest.raises(error, match=f"has @limit.{method}, but .* dependencies="):
        getattr(RateLimit(TWO), method)(lambda number: "")(1)


@pytest.mark.parametrize("option", ["limit", "key", "cost", "skip"])
def test_a_function_of_group_and_request_is_an_error_at_startup(option: str) -> None:
    with pytest.raises(TypeError, match=rf"{option} .* takes \(group, request\), must take only the request"):
        RateLimit(**{"limit": TWO, option: lambda group, request: None})


@pytest.mark.parametrize("kind", ["app", "blueprint", "class", "resource"])
def test_the_flask_decorator_takes_groups_of_views(kind: str) -> None:
    class Page(flask_restful.Resource if kind == "resource" else MethodView):
        def get(self) -> str:
            return ""

    app, group = Flask("app"), Blueprint("group", "group")
    target = {"app": app, "blueprint": group}.get(kind, Page)
    assert RateLimit(TWO).flask(target) is target
    if kind == "resource":
        flask_restful.Api(group).add_resource(Page, "/")
    else:
        group.add_url_rule("/", view_func=Page.as_view("page"))
    app.register_blueprint(group)
    assert (passed(app), MethodView.decorators) == (2, [])


@pytest.mark.parametrize("server", ["wsgi", "asgi"])
def test_django_takes_classes_and_a_throttle_that_was_called(server: str) -> None:
    def own() -> RateLimit:
        return RateLimit(TWO, override_defaults=True)

    @own().django
    class Page(View):
        async def get(self, _: Any) -> HttpResponse:
            return HttpResponse()

    class Items(APIView):
        def get(self, _: Any) -> HttpResponse:
            return HttpResponse()

    urls = [
        path("page", Page.as_view()),
        path("throttled", Items.as_view(throttle_classes=[own().drf()])),
        path("items", own().django(type("Limited", (Items,), {})).as_view()),
    ]
    with django_site(server, urls, RATELIMIT="sliding 1/hour") as app:
        assert [passed(app, url) for url in ("/page", "/throttled", "/items")] == [2, 2, 2]


def test_every_spelling_of_a_fastapi_dependency_limits() -> None:
    app = FastAPI()
    app.add_middleware(RateLimitMiddleware, limit="sliding 1/hour")
    limits = [RateLimit(TWO, override_defaults=True) for _ in range(3)]
    app.get("/bare", dependencies=[limits[0].fastapi])(lambda: "")
    app.get("/wrapped", dependencies=[Depends(limits[1].fastapi())])(lambda: "")

    @app.get("/parameter")
    def parameter(_: Annotated[None, limits[2].fastapi()]) -> None: ...

    for url in ("/bare", "/wrapped", "/parameter"):
        assert (passed(app, url), "429" in app.openapi()["paths"][url]["get"]["responses"]) == (2, True)
