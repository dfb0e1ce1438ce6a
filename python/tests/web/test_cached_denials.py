"""A cache above a limit never replays one client's denial to another."""

import copy
import pickle
from uuid import uuid4

import flask
import pytest
from django.http import HttpResponse
from django.urls import path
from django.views.decorators.cache import cache_control, cache_page
from fastapi import FastAPI
from flask_caching import Cache
from interfaces import INTERFACES, Request, call, django_site
from rest_framework.views import APIView
from starlette.responses import PlainTextResponse
from werkzeug.exceptions import HTTPException

from ratelimit import RateLimited
from ratelimit.web import RateLimit


def test_flask_caching_stores_results_but_no_denial():
    app = flask.Flask("app")
    cache = Cache(app, config={"CACHE_TYPE": "SimpleCache"})

    @app.get("/<word>")
    @cache.cached(timeout=3600)
    @RateLimit("sliding 1/day").flask
    def search(word):
        return f"{word} for {flask.request.remote_addr}"

    assert [call(app, route, peer="192.0.2.1").status for route in ("/hats", "/shoes")] == [200, 429]
    for client in ("192.0.2.2", "192.0.2.3"):
        assert call(app, "/shoes", peer=client).body == b"shoes for 192.0.2.2"


def test_the_denial_of_a_flask_view_can_be_copied_and_a_plain_one_pickled():
    view = RateLimit("0/day", key=lambda: "ada").flask(lambda: "hello")
    with flask.Flask("app").test_request_context(), pytest.raises(HTTPException) as raised:
        view()
    denial = raised.value
    shallow, deep = copy.copy(denial), copy.deepcopy(denial)
    for copied in (shallow, deep):
        assert (type(copied), copied.code, copied.key, str(copied)) == (type(denial), 429, "ada", str(denial))
    assert shallow.response is denial.response is not deep.response
    assert deep.response.data == denial.response.data
    assert pickle.loads(pickle.dumps(RateLimited(denial.decision, "ada"))).decision == denial.decision


def test_cache_control_of_django_keeps_no_store():
    view = cache_control(max_age=60)(RateLimit("sliding 1/day").django(lambda _: HttpResponse()))
    with django_site("wsgi", [path("", view)]) as site:
        values = [dict(call(site).headers)["cache-control"] for _ in range(2)]
    assert values == ["max-age=60", "no-store, max-age=60"]


@pytest.mark.parametrize("body", ["later", {"wait": 1}])
def test_a_body_from_on_denied_gets_no_store(body):
    limit = RateLimit("0/day", on_denied=lambda *_: body)
    app = flask.Flask("app")
    app.get("/")(limit.flask(lambda: "hello"))
    with django_site("wsgi", [path("", limit.django(lambda _: HttpResponse()))]) as site:
        for limited in (app, site, limit.wsgi(app.wsgi_app), limit.asgi(FastAPI())):
            assert dict(call(limited).headers)["cache-control"] == "no-store"


RESPONSES = {
    "asgi": lambda headers: PlainTextResponse("later", 429, headers),
    "fastapi": lambda headers: PlainTextResponse("later", 429, headers),
    "wsgi": lambda headers: flask.Response("later", 429, headers),
    "flask": lambda headers: flask.Response("later", 429, headers),
    "django": lambda headers: HttpResponse("later", status=429, headers=headers),
}


def cache_controls(answer):
    return [value for name, value in answer.headers if name == "cache-control"]


@pytest.mark.parametrize("interface", INTERFACES)
@pytest.mark.parametrize("outer", [[], [RateLimit("9999/day")]])
@pytest.mark.parametrize(("headers", "sent"), [({}, "no-store"), ({"Cache-Control": "max-age=5"}, "max-age=5")])
def test_a_response_from_on_denied_gets_no_store_unless_it_has_its_own(interface, outer, headers, sent):
    response = RESPONSES[interface](headers)
    limits = [*outer, RateLimit("0/day", on_denied=lambda *_: response)]
    assert cache_controls(INTERFACES[interface](limits, Request())) == [sent]
    assert ("cache-control" in response.headers) == bool(headers)


def test_an_error_that_on_denied_raises_gets_no_store():
    limit = RateLimit("0/day", on_denied=lambda *_: flask.abort(429))
    assert cache_controls(INTERFACES["flask"]([limit], Request())) == ["no-store"]


def test_a_cache_between_two_limits_sees_no_store():
    seen = []

    async def asgi_cache(scope, receive, send):
        async def look(message):
            seen.extend(value.decode() for name, value in message.get("headers", ()) if name == b"cache-control")
            await send(message)

        await RateLimit("0/day", on_denied=lambda *_: RESPONSES["asgi"]({})).asgi(FastAPI())(scope, receive, look)

    def wsgi_cache(environ, start_response):
        def look(status, headers):
            seen.extend(value for name, value in headers if name == "cache-control")
            return start_response(status, headers)

        return RateLimit("0/day", on_denied=lambda *_: RESPONSES["wsgi"]({})).wsgi(flask.Flask("app"))(environ, look)

    call(RateLimit("9/day").asgi(asgi_cache))
    call(RateLimit("9/day").wsgi(wsgi_cache))
    assert seen == ["no-store"] * 2


def test_the_page_cache_of_django_stores_no_denial_with_status_200():
    limit = RateLimit("sliding 1/day", on_denied=lambda *_: HttpResponse("later", status=200))
    view = cache_page(60, key_prefix=uuid4().hex)(limit.django(lambda _, word: HttpResponse(word)))
    with django_site("wsgi", [path("<word>", view)]) as site:
        assert [call(site, route).body for route in ("/hats", "/shoes")] == [b"hats", b"later"]
        assert call(site, "/shoes", peer="192.0.2.2").body == b"shoes"


@pytest.mark.parametrize("settings", [{}, {"MIDDLEWARE": []}])
def test_the_denial_of_a_throttle_gets_no_store(settings):
    class Items(APIView):
        throttle_classes = (RateLimit("0/day").drf,)

    with django_site("wsgi", [path("", Items.as_view())], **settings) as site:
        assert cache_controls(call(site)) == ["no-store"]
