"""A denial never reaches application code as a return value, and the client still gets the same response."""

import json
from contextlib import suppress
from typing import Any

import flask
import flask_restful
import pytest
from django.http import Http404, HttpResponse, JsonResponse
from django.test import RequestFactory
from django.urls import path
from django.utils.decorators import method_decorator
from django.views import View
from django.views.decorators.csrf import csrf_exempt
from interfaces import Answer, call, django_site, warns
from werkzeug.exceptions import HTTPException

from ratelimit import ManualClock
from ratelimit.web import RateLimit, RateLimited

OPTIONS: dict[str, dict[str, Any]] = {
    "default": {},
    "on_denied": {"on_denied": lambda *_: ({"own": True}, 418, {"x-own": "yes"})},
    "no key": {"key": lambda: None, "on_missing_key": "deny"},
}
SETUPS = ["plain", "init_app", "general handlers", "429 handler", "debug", "testing", "trap"]
VIEWS = ["view", "async view", "inner", "async inner", "restful", "before_request", "404 handler", "500 handler"]


def closed(**options: Any) -> RateLimit:
    limit = RateLimit("1/minute", clock=ManualClock(), **options)
    limit.limiter.check("192.0.2.1")
    return limit


def flask_app(setup: str) -> flask.Flask:
    app = flask.Flask("app")
    app.config.update(DEBUG=setup == "debug", TESTING=setup == "testing", TRAP_HTTP_EXCEPTIONS=setup == "trap")
    app.after_request(lambda response: response.headers.add("x-after", "yes") or response)
    if setup == "init_app":
        RateLimit("9/day", name="site", skip=lambda: True).init_app(app)
    for error in {"general handlers": [Exception, HTTPException, RateLimited], "429 handler": [429]}.get(setup, []):
        app.register_error_handler(error, lambda raised: (f"handled {raised.decision.kind}", 400))
    return app


def add_view(app: flask.Flask, kind: str, limit: RateLimit) -> None:
    @limit.flask
    def is_right(*_: Any) -> bool:
        return False

    @limit.flask
    async def is_right_later() -> bool:
        return False

    async def login() -> str:
        return str(await is_right_later())

    class Items(flask_restful.Resource):
        @flask_restful.marshal_with({})
        @limit.flask
        def get(self) -> None: ...

    views = {"view": is_right, "async view": is_right_later, "inner": lambda: str(is_right()), "async inner": login}
    if kind in views:
        app.get("/")(views[kind])
    elif kind == "restful":
        flask_restful.Api(app).add_resource(Items, "/")
    elif kind == "before_request":
        app.before_request(lambda: is_right() and None)
    elif kind == "404 handler":
        app.register_error_handler(404, is_right)
    else:
        app.config["PROPAGATE_EXCEPTIONS"] = False
        app.get("/")(lambda: None)
        app.register_error_handler(500, is_right)


def in_order(answer: Answer) -> Answer:
    return answer._replace(headers=sorted(answer.headers))


@pytest.mark.parametrize("options", OPTIONS)
@pytest.mark.parametrize("setup", SETUPS)
@pytest.mark.parametrize("kind", VIEWS)
def test_flask_responds_as_to_a_denial_of_the_application(kind: str, setup: str, options: str) -> None:
    whole, app, reported = flask_app(setup), flask_app(setup), []
    closed(**OPTIONS[options]).init_app(whole)
    add_view(app, kind, closed(**OPTIONS[options]))
    with flask.got_request_exception.connected_to(lambda _, exception: reported.append(exception), app):
        answer = call(app)
    assert in_order(answer) == in_order(call(whole))
    assert answer.status in (400, 403, 418, 429)
    assert not any(isinstance(error, RateLimited) for error in reported)


def test_a_flask_view_may_await_a_limited_function_and_catch_its_denial() -> None:
    app = flask.Flask("app")

    @RateLimit("1/minute", clock=ManualClock()).flask
    async def is_right() -> bool:
        return False

    @app.get("/")
    async def login() -> Any:
        try:
            return [await is_right()]
        except RateLimited as denied:
            return [denied.key, denied.retry_after]

    assert [json.loads(call(app).body) for _ in range(2)] == [[False], ["192.0.2.1", 60]]


@pytest.mark.parametrize("server", ["wsgi", "asgi"])
@pytest.mark.parametrize("kind", ["function", "async", "method", "no middleware"])
def test_a_django_function_that_is_no_view_raises(kind: str, server: str, caplog: Any) -> None:
    limit = RateLimit("2/minute", clock=ManualClock(), on_denied=lambda *_: "own")

    class Backend:
        @method_decorator(limit.django)
        def is_right(self, request: Any) -> Any:
            return False

    @limit.django
    async def is_right_later(request: Any) -> Any:
        return False

    is_right = Backend().is_right if kind == "method" else limit.django(lambda request: False)

    def login(request: Any) -> HttpResponse:
        return HttpResponse(status=200 if is_right(request=request) else 401)

    async def async_login(request: Any) -> HttpResponse:
        return HttpResponse(status=200 if await is_right_later(request) else 401)

    view, settings = async_login if kind == "async" else login, {}
    if kind == "no middleware":
        view, settings = RateLimit("9/day", name="view").django(login), {"MIDDLEWARE": []}
    with warns(caplog, "wrong_result"), django_site(server, [path("", view)], **settings) as app:
        answers = [call(app) for _ in range(3)]
    assert [answer.status for answer in answers] == [401, 401, 429]
    assert (answers[2].body, dict(answers[2].headers)["retry-after"]) == (b"own", "60")


def test_a_django_predicate_raises_from_its_first_call_and_a_view_returns() -> None:
    @closed().django
    def is_right(request: Any) -> bool:
        return False

    view = closed().django(lambda _: HttpResponse())
    urls = [
        path("login", lambda request: HttpResponse(is_right(request))),
        path("view", lambda request: HttpResponse(view(request).status_code)),
    ]
    with django_site("wsgi", urls) as app:
        assert (call(app, "/login").status, call(app, "/view").body) == (429, b"429")


@pytest.mark.parametrize("server", ["wsgi", "asgi"])
@pytest.mark.parametrize("kind", ["function", "async", "stacked", "own response", "no middleware"])
def test_a_first_denial_cannot_pass_for_a_right_password(kind: str, server: str, caplog: Any) -> None:
    limit = closed(on_denied=lambda *_: JsonResponse({}, status=429) if kind == "own response" else None)
    is_right = limit.django(lambda request: False)
    if kind == "stacked":
        # The first request is denied by the inner limit, the second by the outer one.
        is_right = RateLimit("1/minute", name="outer", store=lambda *_: counts.pop()).django(is_right)

    @limit.django
    async def is_right_later(request: Any) -> Any:
        return False

    def login(request: Any) -> HttpResponse:
        return HttpResponse(status=200 if is_right(request) else 401)

    async def async_login(request: Any) -> HttpResponse:
        return HttpResponse(status=200 if await is_right_later(request) else 401)

    counts = [2, 1]
    view, settings = async_login if kind == "async" else login, {}
    if kind == "no middleware":
        view, settings = RateLimit("9/day", name="view").django(login), {"MIDDLEWARE": []}
    codes = ["not_inherited", "wrong_result"] if kind == "stacked" else ["wrong_result"]
    with warns(caplog, *codes), django_site(server, [path("", view)], **settings) as app:
        answers = [call(app) for _ in range(2)]
    assert [(answer.status, "retry-after" in dict(answer.headers)) for answer in answers] == [(429, True)] * 2


def test_a_view_that_has_only_raised_returns_its_denial() -> None:
    @RateLimit("1/minute", clock=ManualClock()).django
    def missing(request: Any) -> None:
        raise Http404

    with django_site("wsgi", [path("", missing)], MIDDLEWARE=[]) as app:
        with pytest.raises(Http404):
            missing(RequestFactory().get("/", REMOTE_ADDR="192.0.2.1"))
        assert missing(RequestFactory().get("/", REMOTE_ADDR="192.0.2.1")).status_code == call(app).status == 429


def truth_testing(get_response: Any) -> Any:
    return lambda request: get_response(request) or HttpResponse(status=500)


@pytest.mark.parametrize("kind", ["function", "class", "method", "delegate"])
def test_a_middleware_may_test_the_first_denial_of_a_view(kind: str, caplog: Any) -> None:
    class Page(View):
        def get(self, request: Any) -> None: ...

    page, middleware = closed().django(lambda request: HttpResponse()), [f"{__name__}.truth_testing"]
    if kind == "delegate":
        middleware.append("ratelimit.web.django.RateLimitMiddleware")
    view = {
        "function": lambda: csrf_exempt(page),
        "class": lambda: closed().django(Page).as_view(),
        "method": lambda: method_decorator(closed().django, name="get")(Page).as_view(),
        "delegate": lambda: lambda request: page(request),
    }[kind]()
    with warns(caplog), django_site("wsgi", [path("", view)], MIDDLEWARE=middleware) as app:
        assert call(app).status == 429


@pytest.mark.parametrize("framework", ["flask", "django"])
@pytest.mark.parametrize("fails", [False, True])
def test_a_denial_in_the_handler_rolls_back_nothing(framework: str, fails: bool) -> None:
    site, guesses = RateLimit("sliding 9/day", name="site"), []

    @getattr(RateLimit("sliding 2/day"), framework)
    def is_right(request: Any) -> Any:
        guesses.append(request)
        if fails:
            raise KeyError

    def batch(request: Any = None) -> HttpResponse:
        for _ in range(3):
            with suppress(KeyError):
                is_right(request)
        return HttpResponse()

    with django_site("wsgi", [path("", batch)], RATELIMIT=site) as app:
        if framework == "flask":
            app = flask.Flask("app")
            app.get("/")(site.flask(batch))
        assert [call(app).status for _ in range(3)] == [429] * 3
    assert (len(guesses), site.limiter.remaining("192.0.2.1")) == (2, 6)
