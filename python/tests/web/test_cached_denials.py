"""A cache above a limit never replays one client's denial to another."""

import copy
import pickle

import flask
import pytest
from django.http import HttpResponse
from django.urls import path
from django.views.decorators.cache import cache_control
from fastapi import FastAPI
from flask_caching import Cache
from interfaces import call, django_site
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
