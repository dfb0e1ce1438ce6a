"""A limit that gets a request after another one has returned applies its own `refund_if`, and sends its headers."""

from contextlib import suppress
from types import SimpleNamespace

import flask
import pytest
from django.http import HttpResponse
from django.test import RequestFactory, override_settings
from django.urls import path
from interfaces import Broken, Request, ask_wsgi, call, django_site, environ_of
from rest_framework.decorators import api_view, throttle_classes
from starlette.responses import Response

from ratelimit.web import RateLimit
from ratelimit.web.django import RateLimitMiddleware


def fail(*_):
    raise Broken


def in_wsgi(pages, login, status):
    environ = environ_of(Request())
    ask_wsgi(pages.wsgi(flask.Response(status=404)), environ)
    return ask_wsgi(login.wsgi(flask.Response(status=status)), environ)


def after_an_error(pages, login, status):
    environ = environ_of(Request())
    with suppress(Broken):
        ask_wsgi(pages.wsgi(fail), environ)
    return ask_wsgi(login.wsgi(flask.Response(status=status)), environ)


def in_flask(pages, login, status):
    environ, second = environ_of(Request()), flask.Flask("second")
    second.get("/")(lambda: ("", status))
    ask_wsgi(pages.flask(flask.Flask("first")), environ)
    return ask_wsgi(login.flask(second), environ)


def in_django(pages, login, status):
    def view(request):
        pages.django(lambda _: HttpResponse(status=404))(request)
        return login.django(lambda _: HttpResponse(status=status))(request)

    with django_site("wsgi", [path("", view)], MIDDLEWARE=[]) as app:
        return call(app)


def in_asgi(pages, login, status):
    async def discard(_): ...

    async def app(scope, receive, send):
        await pages.asgi(Response(status_code=404))(scope, receive, discard)
        await login.asgi(Response(status_code=status))(scope, receive, send)

    return call(app)


@pytest.mark.parametrize("send", [in_wsgi, after_an_error, in_flask, in_django, in_asgi])
def test_right_passwords_are_free_and_a_denial_has_its_wait(send):
    pages = RateLimit("sliding 9/hour", name="pages", refund_if=[200])
    login = RateLimit("sliding 1/hour", name="login", refund_if=[200])
    responses = [send(pages, login, status) for status in (200, 200, 401, 401)]
    assert [response.status for response in responses] == [200, 200, 401, 429]
    assert {dict(response.headers)["ratelimit-policy"] for response in responses} == {'"login";q=1;w=3600'}
    assert "retry-after" in dict(responses[-1].headers)
    assert pages.limiter.remaining(Request().peer) == 5


def test_a_generator_is_still_inside_its_limit_and_can_settle_it():
    outer, inner = RateLimit("sliding 9/hour", name="outer"), RateLimit("sliding 9/hour", name="inner")
    limited = inner.wsgi(flask.Response())

    def app(environ, start_response):
        yield from limited(environ, start_response)
        ask_wsgi(limited, environ)
        outer.settle(environ, 4)

    assert dict(call(outer.wsgi(app)).headers)["ratelimit-policy"] == '"outer";q=9;w=3600, "inner";q=9;w=3600'
    assert outer.limiter.remaining(Request().peer) == 5


def test_a_reused_request_is_throttled_by_each_view_separately():
    def view():
        return api_view()(throttle_classes([RateLimit("sliding 1/hour").drf])(lambda _: HttpResponse()))

    request, first, second = RequestFactory().get("/"), view(), view()
    assert [each(request).status_code for each in (first, first, first, second)] == [200, 429, 429, 200]


def test_a_unit_test_can_reuse_a_stand_in_for_the_request():
    request = SimpleNamespace(META=environ_of(Request()))
    view = RateLimit("sliding 1/hour").django(lambda _: HttpResponse())
    assert [view(request).status_code for _ in range(3)] == [200, 429, 429]


def test_a_unit_test_of_the_middleware_can_return_a_stand_in_for_the_response():
    assert RateLimitMiddleware(lambda _: "stand-in")(RequestFactory().get("/")) == "stand-in"


def backend_in_wsgi(limit):
    return limit.wsgi(flask.Response())


def backend_in_flask(limit):
    app = flask.Flask("backend")
    app.get("/")(lambda: "")
    return limit.flask(app)


@pytest.mark.parametrize("backend_in", [backend_in_wsgi, backend_in_flask])
def test_an_application_that_a_throttled_view_calls_cannot_refund_that_view(backend_in):
    backend = backend_in(RateLimit("sliding 9/hour", name="backend"))

    @api_view()
    @throttle_classes([RateLimit("sliding 2/hour", name="login", refund_if=[200]).drf])
    def view(request):
        assert ask_wsgi(backend, request.META).status == 200
        return HttpResponse(status=401)

    with django_site("wsgi", [path("", view)], MIDDLEWARE=[]) as app:
        assert [call(app).status for _ in range(3)] == [401, 401, 429]


def test_a_view_that_returns_no_response_is_not_refunded():
    limit = RateLimit("sliding 1/hour", refund_if=range(200, 400))
    with override_settings(RATELIMIT=limit):
        middleware = RateLimitMiddleware(lambda _: {"forgot": "JsonResponse"})
    with pytest.raises(AttributeError, match="status_code"):
        middleware(RequestFactory().get("/"))
    assert middleware(RequestFactory().get("/")).status_code == 429
