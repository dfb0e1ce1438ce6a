"""Who answers a refusal: `on_denied`, else the application's handler for 429, never one for all errors."""

import json
from typing import Any

import flask
import flask_restful
import pytest
from django.http import HttpResponseRedirect, JsonResponse
from django.template.response import TemplateResponse
from django.urls import path
from django.utils.translation import gettext_lazy
from fastapi import FastAPI
from interfaces import INTERFACES, Request, call, django_site, passed, warns
from rest_framework.response import Response
from rest_framework.views import APIView
from starlette.exceptions import HTTPException as StarletteException
from starlette.responses import PlainTextResponse
from werkzeug.exceptions import HTTPException

import ratelimit
import ratelimit.web.fastapi
import ratelimit.web.flask
from ratelimit.web import RateLimit, RateLimited, RateLimitMiddleware

PLACES = ["flask app", "flask route", "fastapi app", "fastapi route", "fastapi route alone", "fastapi around"]


def once(**options: Any) -> RateLimit:
    return RateLimit("1/minute", clock=ratelimit.ManualClock(), **options)


def refusal(place: str, limit: RateLimit, handlers: dict[Any, Any], view: Any = lambda: "hello") -> Any:
    """Returns the answer to a second request. The handlers are functions of the error that return text."""
    if "flask" in place:
        app: Any = flask.Flask("app")
        app.get("/")(limit.flask(view) if "route" in place else view)
        for error, handler in handlers.items():
            app.register_error_handler(error, handler)
        if "app" in place:
            limit.init_app(app)
    else:
        app = FastAPI()
        app.get("/", dependencies=[limit.fastapi()] if "route" in place else [])(view)
        for error, handler in handlers.items():
            app.add_exception_handler(error, lambda _, raised, text=handler: PlainTextResponse(text(raised), 429))
        if "around" in place:
            app = limit.asgi(app)
        elif "alone" not in place:
            app.add_middleware(limit.asgi if "app" in place else RateLimitMiddleware)
    assert call(app).status == 200
    answer = call(app)
    assert (answer.status, [value for name, value in answer.headers if name == "retry-after"]) == (429, ["60"])
    assert "ratelimit-policy" in dict(answer.headers)
    assert [value for name, value in answer.headers if name == "cache-control"] == ["no-store"]
    return answer


def describe(error: Any) -> str:
    assert "try again in 60 s" in str(error)
    return f"{error.key} {error.decision.kind} {error.retry_after:.0f}"


@pytest.mark.parametrize("place", PLACES)
def test_the_most_specific_answer_wins(place: str) -> None:
    general = dict.fromkeys([Exception, HTTPException, StarletteException], lambda _: "general")
    assert b"quota-exceeded" in refusal(place, once(), general).body
    assert refusal(place, once(), {**general, 429: describe}).body == b"192.0.2.1 denied 60"
    assert refusal(place, once(on_denied=lambda *_: "own"), {429: describe, RateLimited: describe}).body == b"own"


def test_a_handler_for_the_exception_reads_the_refusal_of_a_route() -> None:
    assert refusal("fastapi route", once(), {RateLimited: describe}).body == b"192.0.2.1 denied 60"


@pytest.mark.parametrize("place", ["flask app", "fastapi app"])
def test_the_handler_for_429_answers_a_guard(place: str) -> None:
    view = ratelimit.limit("1/minute", key="ada", clock=ratelimit.ManualClock())(lambda: "hello")
    assert refusal(place, RateLimit("9/day"), {429: describe}, view).body == b"ada denied 60"


def test_our_own_handler_may_be_the_one_for_429() -> None:
    assert b"quota-exceeded" in refusal("flask app", once(), {429: ratelimit.web.flask.rate_limited}).body
    app = FastAPI(exception_handlers={429: ratelimit.web.fastapi.rate_limited})
    app.get("/", dependencies=[once().fastapi()])(lambda: "hello")
    assert passed(app) == 1


def test_a_response_without_a_status_is_429_or_reported(caplog: Any) -> None:
    assert json.loads(refusal("flask app", once(on_denied=lambda *_: flask.jsonify(a=1)), {}).body) == {"a": 1}
    app = flask.Flask("app")
    RateLimit("0/day", on_denied=lambda *_: ("on purpose", 200)).init_app(app)
    assert call(app).status == 200
    with warns(caplog, "wrong_result"):
        assert call(RateLimit("0/day", on_denied=lambda *_: PlainTextResponse("")).asgi(FastAPI())).status == 200


@pytest.mark.parametrize(("response", "status"), [
    (JsonResponse({}), 429),
    (Response({}), 429),
    (JsonResponse({}, status=200), 200),
    (HttpResponseRedirect("/upgrade"), 302),
])  # fmt: skip
def test_a_django_response_without_a_status_is_429(response: Any, status: int, caplog: Any) -> None:
    limit = RateLimit("0/day", on_denied=lambda *_: response)

    class Items(APIView):
        throttle_classes = (limit.drf,)

    before = response.status_code
    urls = [path("", limit.django(lambda _: JsonResponse({}))), path("items", Items.as_view())]
    with warns(caplog):
        with django_site("wsgi", urls) as app:
            assert [call(app, route).status for route in ("/", "/items")] == [status] * 2
        with django_site("wsgi", [], RATELIMIT=limit) as app:
            assert call(app).status == status
    assert response.status_code == before


def test_a_lazy_translation_is_a_body_in_django() -> None:
    limit = RateLimit("0/day", on_denied=lambda *_: gettext_lazy("slow down"))
    assert INTERFACES["django"]([limit], Request())[::2] == (429, b"slow down")


@pytest.mark.parametrize("server", ["wsgi", "asgi"])
def test_django_renders_a_refusal(server: str) -> None:
    class Items(APIView):
        throttle_classes = (RateLimit("0/day", on_denied=lambda *_: Response({"a": 1}, 429)).drf,)

    page = once(on_denied=lambda request, _: TemplateResponse(request, "429.html", status=429))
    with django_site(server, [path("items", Items.as_view())], RATELIMIT=page) as app:
        assert call(app, "/items")[::2] == (429, b'{"a":1}')
        assert call(app).status == 404
        assert call(app)[::2] == (429, b"slow down")


def test_a_guard_in_flask_restful_is_429() -> None:
    class Items(flask_restful.Resource):
        @ratelimit.limit("sliding 2/hour")
        def get(self) -> str:
            return "hello"

    app = flask.Flask("app")
    RateLimit("100/day").init_app(app)
    flask_restful.Api(app).add_resource(Items, "/")
    assert passed(app) == 2


def test_init_app_keeps_an_earlier_handler() -> None:
    app = flask.Flask("app")
    app.register_error_handler(RateLimited, lambda _: ("own", 429))
    RateLimit("100/day").init_app(app)
    app.get("/")(ratelimit.limit("0/day")(lambda: "never"))
    assert call(app).body == b"own"
