"""A lazy proxy works wherever a function does, although it has no target at import."""

import functools

import flask
import pytest
from django.http import HttpResponse
from django.urls import path
from django.utils.functional import SimpleLazyObject
from fastapi.responses import PlainTextResponse
from interfaces import INTERFACES, Request, call, django_site, passed, warns
from werkzeug.local import LocalProxy

from ratelimit.web import Limits, RateLimit, RateLimitMiddleware, by, by_header, by_ip

TWO = "sliding 2/hour"


class Forwarder:
    def __init__(self, find):
        self._find = find

    def __getattr__(self, name):
        return getattr(self._find(), name)

    def __call__(self, *arguments):
        return self._find()(*arguments)


async def find_key(_):
    return "ada"


each_proxy = pytest.mark.parametrize("proxy", [LocalProxy, SimpleLazyObject, Forwarder])


@each_proxy
@pytest.mark.parametrize("is_bound", [False, True])
@pytest.mark.parametrize(
    ("option", "function", "statuses"),
    [
        ("limit", lambda: "sliding 1/hour", [200, 429, 429]),
        ("key", lambda: "ada", [200, 200, 429]),
        ("key", functools.partial(lambda name, request: name + request.method, "ada"), [200, 200, 429]),
        ("key", by_ip, [200, 200, 429]),
        ("cost", lambda _: 2, [200, 429, 429]),
        ("skip", lambda: True, [200, 200, 200]),
        ("refund_if", lambda status: status == 200, [200, 200, 200]),
        ("on_denied", lambda *_: ("", 418), [200, 200, 418]),
    ],
)
def test_each_option(proxy, is_bound, option, function, statuses):
    targets = [function] if is_bound else []
    app = flask.Flask("app")
    app.get("/")(RateLimit(**{"limit": TWO, option: proxy(lambda: targets[0])}).flask(lambda: ""))
    targets.append(function)
    assert [call(app).status for _ in range(3)] == statuses


@each_proxy
def test_the_arguments_of_a_middleware_and_the_settings_of_django(proxy):
    targets = []
    options = {"limit": proxy(lambda: targets[0]), "key": [by_ip, proxy(lambda: targets[1])]}
    app = RateLimitMiddleware(PlainTextResponse(), **options)
    with django_site("wsgi", [path("", lambda _: HttpResponse())], RATELIMIT=options) as site:
        targets += [lambda: TWO, find_key]
        assert passed(app) == passed(site) == 2


@pytest.mark.parametrize("is_none_at_import", [False, True])
def test_a_group_follows_the_function_of_the_current_application(is_none_at_import, caplog):
    def setting(name):
        return LocalProxy(
            lambda: None if is_none_at_import and not flask.current_app else flask.current_app.config[name]
        )

    with warns(caplog):
        skip = setting("SKIP")
        limits = Limits(key=setting("KEY"), skip=skip, prefix=f"lazy-{is_none_at_import}")
        limit = limits.limit(setting("PLAN"), name="view", skip=skip)
        for key in (lambda: "ada", lambda request: request.method):
            app = flask.Flask("app")
            app.config.update(KEY=key, SKIP=lambda: False, PLAN=lambda: TWO, RATELIMIT_STORAGE_URI="memory://")
            limits.init_app(app)
            app.get("/")(limit.flask(lambda: ""))
            assert "view" in app.test_cli_runner().invoke(args=["limits"]).output
            assert passed(app) == 2


@pytest.mark.parametrize("proxy", [LocalProxy, SimpleLazyObject])
def test_a_bound_proxy_for_a_key_source_is_that_source(proxy):
    limit = RateLimit(TWO, key=proxy(lambda: by_header("x-key")))
    assert passed(limit.asgi(PlainTextResponse()), lines=[("x-key", b"ada")]) == 2


def test_a_proxy_for_a_value_says_what_to_write():
    limit = RateLimit(TWO, key=by(LocalProxy(lambda: flask.request.method)))
    with pytest.raises(TypeError, match=r"key is a LocalProxy for str, .* a function that returns the value"):
        INTERFACES["flask"]([limit], Request())


def test_the_current_application_is_no_plan_function():
    with flask.Flask("app").app_context(), pytest.raises(TypeError, match="limit is a Flask application"):
        RateLimit(flask.current_app)


@pytest.mark.parametrize("option", ["store", "clock"])
def test_the_options_of_the_limiter_cannot_be_unbound(option):
    for create in (functools.partial(RateLimit, TWO, name="api"), Limits, Limits().configure):
        with pytest.raises(TypeError, match=rf"{option} is an unbound LocalProxy, .* configure\({option}="):
            create(**{option: LocalProxy(lambda: flask.current_app.config[option])})
