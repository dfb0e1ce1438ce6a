"""A batch pays for the items that have run. Its handler sends each item a copy of the environ or the scope."""

import copy
from contextlib import contextmanager
from functools import reduce

import fastapi
import flask
import pytest
from django.http import HttpRequest, HttpResponse
from django.urls import path, resolve
from interfaces import Request, ask_wsgi, call, django_site
from rest_framework.decorators import api_view, throttle_classes

from ratelimit.web import RateLimit, RateLimitMiddleware


def hourly(permits, **options):
    return RateLimit(f"sliding {permits}/hour", **options)


def used(limit):
    return limit.limiter.usage(Request().peer)[0].used


def wrapped(view, limits, interface):
    return reduce(lambda inner, limit: getattr(limit, interface)(inner), reversed(limits), view)


class Batch:
    """Applications whose route `/` runs `items`. Each is a letter, and the path of a route with these limits."""

    def __init__(self, items, status=200, **routes):
        self.items, self.status, self.routes = items, status, routes
        self.site = hourly(100)
        self.statuses = []

    @contextmanager
    def app(self, kind):
        framework, *variant = kind.split()
        if framework == "django":
            with django_site(variant[0], self.django(variant), RATELIMIT=self.site) as app:
                yield app
        else:
            yield getattr(self, framework)(variant)

    def send(self, kind, times=1):
        with self.app(kind) as app:
            return [call(app) for _ in range(times)][-1]

    def django(self, variant):
        def batch(request):
            for item in self.items:
                inner = copy.copy(request)
                if "copy" not in variant:
                    inner = HttpRequest()
                    inner.method, inner.META = "GET", request.META.copy()
                match = resolve(f"/{item}")
                inner.resolver_match = None if "unresolved" in variant else match
                self.statuses.append(match.func(inner).status_code)
            return HttpResponse()

        def limited(limits):
            def view(_):
                return HttpResponse(status=self.status)

            if "throttle" in variant:
                return api_view()(throttle_classes([limit.drf for limit in limits])(view))
            return wrapped(view, limits, "django")

        return [path("", batch), *(path(item, limited(limits)) for item, limits in self.routes.items())]

    def flask(self, variant):
        app = flask.Flask("app")
        for item, limits in self.routes.items():
            group = flask.Blueprint(item, item)
            for limit in limits if "blueprint" in variant else ():
                limit.init_app(group)
            group.get(f"/{item}")(wrapped(lambda: ("", self.status), [] if variant else limits, "flask"))
            app.register_blueprint(group)

        @app.get("/")
        @self.site.flask
        def batch():
            for item in self.items:
                with app.request_context(flask.request.environ | {"PATH_INFO": f"/{item}"}):
                    self.statuses.append(app.full_dispatch_request().status_code)
            return ""

        return app

    def wsgi(self, _):
        def batch(environ, start_response):
            for item in self.items:
                inner = wrapped(flask.Response(status=self.status), self.routes[item], "wsgi")
                self.statuses.append(ask_wsgi(inner, dict(environ)).status)
            return flask.Response()(environ, start_response)

        return self.site.wsgi(batch)

    def asgi(self, variant):
        app = fastapi.FastAPI()
        app.add_middleware(RateLimitMiddleware, limit=self.site)
        response = fastapi.Response(status_code=self.status)
        for item, limits in self.routes.items():
            if "dependency" in variant:
                app.get(f"/{item}", dependencies=[limit.fastapi() for limit in limits])(lambda: response)
            else:
                app.add_route(f"/{item}", wrapped(response, limits, "asgi"))

        async def note(message):
            if "status" in message:
                self.statuses.append(message["status"])

        @app.get("/")
        async def batch(request: fastapi.Request):
            inner = app if "whole" in variant else app.router
            for item in self.items:
                await inner({**request.scope, "path": f"/{item}"}, request.receive, note)

        return app


WITH_INNER_REQUESTS = [
    *(f"django {how} {limit}" for how in ("wsgi", "wsgi unresolved", "asgi copy") for limit in ("view", "throttle")),
    "flask",
    "flask blueprint",
]
ALL = [*WITH_INNER_REQUESTS, "django asgi throttle", "wsgi", "asgi", "asgi dependency"]


@pytest.mark.parametrize("kind", ALL)
@pytest.mark.parametrize(("items", "served"), [("aa", 1), ("aab", 2)])
def test_the_denial_of_an_item_leaves_earlier_items_and_the_site_charged(kind, items, served):
    limit = hourly(served)
    batch = Batch(items, a=[limit], b=[hourly(0)])
    assert batch.send(kind).status == 200
    assert (used(limit), used(batch.site)) == (served, 1)
    batch.send(kind)
    assert batch.statuses == [200] * served + [429] * (served + 2)


def test_items_without_a_limit_of_their_own_stay_charged_to_the_site():
    batch = Batch("aab", a=[], b=[hourly(0)])
    batch.send("asgi dependency whole")
    assert (batch.statuses, used(batch.site)) == ([200, 200, 429], 3)


def test_a_limit_is_the_same_whichever_plan_it_selects():
    first = hourly(5)
    plans = [hourly(0), first]
    batch = Batch("aa", a=[RateLimit(lambda: plans.pop())])
    batch.send("wsgi")
    assert (batch.statuses, used(first)) == ([200, 429], 1)


@pytest.mark.parametrize("kind", WITH_INNER_REQUESTS)
def test_a_denied_inner_request_rolls_back_only_its_own_charges_and_denies_no_other(kind):
    team = hourly(9)
    batch = Batch("baba", a=[team], b=[team, hourly(0)])
    response = batch.send(kind)
    assert (batch.statuses, used(team), used(batch.site)) == ([429, 200, 429, 200], 2, 1)
    assert "q=0" not in dict(response.headers)["ratelimit-policy"]


@pytest.mark.parametrize("kind", [*WITH_INNER_REQUESTS, "wsgi", "asgi"])
@pytest.mark.parametrize(("status", "statuses"), [(200, [200] * 4), (401, [401] * 3 + [429])])
def test_the_success_of_a_batch_refunds_no_failed_login(kind, status, statuses):
    batch = Batch("aa", status, a=[hourly(3, refund_if=[200])])
    batch.send(kind, times=2)
    assert batch.statuses == statuses


def copying(get_response):
    return lambda request: get_response(copy.copy(request))


def test_a_copy_that_a_middleware_passes_on_is_no_inner_request():
    site, view = hourly(9), hourly(0).django(lambda _: HttpResponse())
    middleware = ["ratelimit.web.django.RateLimitMiddleware", f"{__name__}.copying"]
    with django_site("wsgi", [path("", view)], RATELIMIT=site, MIDDLEWARE=middleware) as app:
        assert (call(app).status, used(site)) == (429, 0)
