"""A decorator's denial rolls back the outer limits only if the decorator belongs to the request's route."""

import functools
from contextlib import suppress
from typing import Any

import flask
import flask_restful
import pytest
from django.http import HttpResponse
from django.urls import path
from django.utils.decorators import method_decorator
from django.views import View
from django.views.decorators.csrf import csrf_exempt
from flask.views import MethodView
from interfaces import call, django_site
from rest_framework.decorators import api_view
from rest_framework.views import APIView
from rest_framework.viewsets import ViewSet

from ratelimit.web import RateLimit, RateLimited

PEER = "192.0.2.1"


def used_by_a_denial(app: Any, site: RateLimit, method: str = "GET") -> int:
    answer = call(app, method=method)
    assert (answer.status, "retry-after" in dict(answer.headers)) == (429, True)
    return int(site.limiter.usage(PEER)[0].used)


@pytest.fixture
def closed() -> RateLimit:
    limit = RateLimit("sliding 1/day", name="closed")
    limit.limiter.check(PEER)
    return limit


@pytest.fixture
def site() -> RateLimit:
    return RateLimit("sliding 9/day", name="site", refund_if=lambda _: True)


@pytest.mark.parametrize("around", ["init_app", "wsgi"])
@pytest.mark.parametrize(
    ("kind", "used"),
    [("function", 0), ("class", 0), ("method", 0), ("restful", 0), ("helper", 1), ("other method", 1)],
)
def test_flask(kind: str, used: int, around: str, site: RateLimit, closed: RateLimit) -> None:
    class Page(MethodView):
        def get(self) -> Any: ...

    class Form(MethodView):
        @closed.flask
        def get(self) -> Any: ...

        def post(self) -> Any:
            return self.get()

    class Items(flask_restful.Resource):
        method_decorators = (closed.flask,)

        def get(self) -> Any: ...

    app, helper = flask.Flask("app"), closed.flask(lambda: "")
    if kind == "restful":
        flask_restful.Api(app).add_resource(Items, "/")
    else:
        views = {"function": helper, "class": closed.flask(Page).as_view("page"), "helper": lambda: helper()}
        app.add_url_rule("/", "page", views.get(kind) or Form.as_view("page"))
    if around == "init_app":
        site.init_app(app)
    limited = app if around == "init_app" else site.wsgi(app)
    assert used_by_a_denial(limited, site, "POST" if kind == "other method" else "GET") == used


ON_DJANGO_ROUTE = ["function", "as_view", "class", "method", "api_view", "viewset", "throttle"]


@pytest.mark.parametrize("server", ["wsgi", "asgi"])
@pytest.mark.parametrize("kind", [*ON_DJANGO_ROUTE, "helper", "other class", "other method", "super", "other throttle"])
def test_django(kind: str, server: str, site: RateLimit, closed: RateLimit) -> None:
    class Page(View):
        def get(self, request: Any) -> Any: ...

    @closed.django
    class Limited(Page): ...

    class Form(View):
        @method_decorator(closed.django)
        def get(self, request: Any) -> Any: ...

        def post(self, request: Any) -> Any:
            return self.get(request)

    class Derived(Form):
        def get(self, request: Any) -> Any:
            return super().get(request)

    class Throttled(APIView):
        throttle_classes = (closed.drf,)

    class Delegating(View):
        def get(self, request: Any) -> Any:
            return Limited.as_view()(request)

    class Items(ViewSet):
        @method_decorator(closed.django)
        def list(self, request: Any) -> Any: ...

    @closed.django
    def page(request: Any) -> HttpResponse:
        return HttpResponse()

    views = {
        "function": csrf_exempt(page),
        "as_view": closed.django(Page.as_view()),
        "class": Limited.as_view(),
        "api_view": api_view(["GET"])(page),
        "viewset": Items.as_view({"get": "list"}),
        "helper": lambda request: page(request),
        "other class": Delegating.as_view(),
        "super": Derived.as_view(),
        "throttle": Throttled.as_view(),
        "other throttle": lambda request: Throttled.as_view()(request),
    }
    with django_site(server, [path("", views.get(kind) or Form.as_view())], RATELIMIT=site) as app:
        used = used_by_a_denial(app, site, "POST" if kind == "other method" else "GET")
    assert used == (0 if kind in ON_DJANGO_ROUTE else 1)


def test_a_check_that_ran_before_the_limit_of_the_route_stays_paid(site: RateLimit, closed: RateLimit) -> None:
    app, attempts = flask.Flask("app"), RateLimit("sliding 5/day", name="attempts")
    site.init_app(app)
    app.before_request(attempts.flask(lambda: None))
    app.get("/")(closed.flask(lambda: ""))
    assert (used_by_a_denial(app, site), attempts.limiter.remaining(PEER)) == (0, 4)


def test_a_caught_denial_leaves_no_trace_in_a_429_of_the_handler(site: RateLimit, closed: RateLimit) -> None:
    app = flask.Flask("app")

    @app.get("/")
    def page() -> Any:
        with suppress(RateLimited):
            closed.flask(lambda: "")()
        return "the upstream server says so", 429

    headers = dict(call(site.wsgi(app)).headers)
    assert ("retry-after" in headers, "closed" in headers["ratelimit"]) == (False, False)
    assert site.limiter.remaining(PEER) == 9


def test_a_limit_on_before_request_is_on_the_way_in(site: RateLimit, closed: RateLimit) -> None:
    app = flask.Flask("app")
    site.init_app(app)
    app.before_request(closed.flask(lambda: None))
    assert used_by_a_denial(app, site) == 0


@pytest.mark.parametrize("status", [200, 429])
def test_a_decorator_that_catches_the_denial_of_a_route_keeps_its_wait_only_in_a_429(
    status: int, closed: RateLimit
) -> None:
    app, limited = flask.Flask("app"), closed.flask(lambda: "fresh")

    @app.get("/")
    @functools.wraps(limited)
    def cached() -> Any:
        with suppress(RateLimited):
            return limited()
        return "cached", status

    assert ("retry-after" in dict(call(app).headers)) == (status == 429)


@pytest.mark.parametrize("has_middleware", [True, False])
@pytest.mark.parametrize("kind", ["decorator", "throttle"])
def test_a_discarded_429_of_a_django_view_leaves_no_trace(
    kind: str, has_middleware: bool, site: RateLimit, closed: RateLimit
) -> None:
    class Throttled(APIView):
        throttle_classes = (closed.drf,)

    inner = Throttled.as_view() if kind == "throttle" else closed.django(lambda _: HttpResponse())
    urls = [path("", lambda request: HttpResponse(inner(request).status_code)), path("429", lambda given: inner(given))]
    with django_site("wsgi", urls, **({} if has_middleware else {"MIDDLEWARE": []})) as app:
        discarded, returned = call(site.wsgi(app)), call(site.wsgi(app), "/429")
    assert (discarded.status, discarded.body, "retry-after" in dict(discarded.headers)) == (200, b"429", False)
    assert (returned.status, "retry-after" in dict(returned.headers)) == (429, True)
    assert site.limiter.usage(PEER)[0].used == 1
