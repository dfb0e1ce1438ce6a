"""`methods` and `reset(request)`, where they meet routes and plans. tests/web has their accounting."""

import fastapi
import flask
import pytest
from django.http import HttpResponse
from django.urls import path
from django.utils.decorators import method_decorator
from django.views import View
from interfaces import call, django_site, passed, warns

from ratelimit.web import Limits, RateLimit, RateLimitMiddleware

METHODS = ["GET", "HEAD", "POST", "PUT"]


@pytest.fixture(params=["flask", "fastapi", "django", "drf"])
def site(request):
    """Builds an application from its default limit, its route's limits, and a function that the handler calls."""
    from rest_framework.views import APIView

    def build(default, limits, handle=lambda _: None):
        if request.param == "flask":
            app, view = flask.Flask("app"), lambda: handle(flask.request) or ""
            for limit in limits:
                view = limit.flask(view)
            app.route("/", methods=METHODS)(view)
            default.init_app(app)
            return app
        if request.param == "fastapi":
            app = fastapi.FastAPI()
            app.add_middleware(RateLimitMiddleware, limit=default)

            @app.api_route("/", methods=METHODS, dependencies=[limit.fastapi() for limit in limits])
            async def route(request: fastapi.Request):
                handle(request)

            return app

        class Page(View if request.param == "django" else APIView):
            get = post = put = lambda self, request: handle(request) or HttpResponse()

        if request.param == "drf":
            Page.throttle_classes = [limit.drf for limit in limits]
        for limit in limits if request.param == "django" else ():
            method_decorator(limit.django, name="dispatch")(Page)
        context = django_site("wsgi", [path("", Page.as_view())], RATELIMIT=default)
        request.addfinalizer(lambda: context.__exit__(None, None, None))
        return context.__enter__()

    return build


def test_other_methods_keep_their_defaults(site, caplog):
    reads = RateLimit("sliding 5/day", name="reads", methods=["get"], override_defaults=True)
    writes = RateLimit("sliding 4/day", name="writes", methods=("POST",), override_defaults=True)
    app = site(RateLimit("sliding 2/day"), [reads, writes])
    with warns(caplog):
        assert [passed(app, method=method) for method in ("PUT", "POST", "HEAD", "GET")] == [2, 4, 5, 0]


def test_another_method_calls_no_function_and_a_plan_keeps_its_methods(site):
    plan = RateLimit("sliding 1/day", methods={"PUT"}, name="plan")
    app = site(RateLimit(lambda: plan), [RateLimit("0/day", methods=["DELETE"], skip=lambda: 1 / 0)])
    assert (passed(app), passed(app, method="PUT")) == (8, 1)


def test_a_misspelled_method_warns(caplog):
    with warns(caplog, "wrong_option"):
        RateLimit("1/day", methods=["POTS"])


def test_a_site_limit_remains_a_default_if_its_group_overrides_defaults(site, request):
    limits = Limits(store="memory://", prefix=request.node.name, per_route=True, override_defaults=True)
    app = site(limits.limit("sliding 2/day", name="site"), [limits.limit("sliding 4/day", name="own", methods=["PUT"])])
    assert (passed(app), passed(app, method="PUT")) == (2, 4)


def test_a_method_in_lower_case_does_not_escape():
    app = flask.Flask("app")
    app.post("/")(RateLimit("sliding 1/day", methods=["POST"]).flask(lambda: ""))
    assert passed(app, method="post") == 1


@pytest.mark.parametrize("methods", ["POST", [], ["GET,POST"], [""], ["*"], ["ALL"], [1], iter(["GET"])], ids=range(8))
def test_wrong_methods_are_an_error(methods):
    with pytest.raises(TypeError, match=r'methods is .*, must be a list of HTTP methods, such as \["POST"\]'):
        RateLimit("1/day", methods=methods)


@pytest.mark.parametrize("store", ["none", "redis"])
def test_reset_forgets_the_key_with_its_route_and_plan(site, store, request):
    url = request.getfixturevalue("redis").url if store == "redis" else None
    logins = RateLimit(lambda: "sliding 3/day", per_route=True, name=request.node.name, store=url)
    outer = RateLimit("sliding 20/day")
    app = site(outer, [logins], lambda request: logins.reset(request) if request.method == "PUT" else None)
    assert passed(app, times=2) == passed(app, times=2, peer="192.0.2.2") == 2
    assert call(app, method="PUT").status == 200
    assert (passed(app), passed(app, peer="192.0.2.2"), outer.limiter.remaining("192.0.2.1")) == (3, 1, 14)


def test_a_refund_after_a_reset_releases_nothing(site, manual_clock):
    logins = RateLimit("3/day", name="login", refund_if=[200], clock=manual_clock)

    def handle(request):
        logins.reset(request)
        logins.limiter.check("192.0.2.1")
        logins.refund(request)

    call(site(RateLimit("9/day"), [logins], handle))
    assert logins.limiter.remaining("192.0.2.1") == 2


def test_reset_on_another_route_warns_and_shows_the_key(site, caplog):
    logins = RateLimit("sliding 2/day", name="login", per_route=True, methods=["POST"])
    with warns(caplog, "not_attached"):
        call(site(RateLimit("9/day"), [], logins.reset))
    assert "limit.limiter.reset((route, key))" in caplog.text


@pytest.mark.parametrize("options", [{"methods": ["POST"]}, {"skip": lambda: True}, {"enabled": False}])
def test_reset_is_silent_where_the_limit_lets_the_request_pass(site, options, caplog):
    logins = RateLimit("sliding 2/day", name="login", **options)
    with warns(caplog):
        assert passed(site(RateLimit("9/day"), [logins], logins.reset)) == 8


def test_a_key_is_reset_with_the_route_that_the_warning_describes():
    logins = RateLimit("sliding 2/day", per_route=True)
    web, auth, api = flask.Flask("app"), flask.Blueprint("auth", "auth"), fastapi.FastAPI()
    auth.add_url_rule("/login/", "login", logins.flask(lambda: ""), methods=["POST"])
    web.register_blueprint(auth)
    api.post("/login/", dependencies=[logins.fastapi()])(lambda: "")
    with django_site("wsgi", [path("login/", logins.django(lambda _: HttpResponse()))]) as project:
        for app, route in ((web, "auth.login"), (api, "POST /login/"), (project, "/login/")):
            assert passed(app, "/login/", "POST") == 2
            logins.limiter.reset((route, "192.0.2.1"))
            assert passed(app, "/login/", "POST") == 2
