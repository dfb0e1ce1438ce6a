"""Preflights with real CORS middleware, in each place that a limit can have. tests/web has the model of the rule."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from django.http import HttpResponse
from django.urls import path
from fastapi import FastAPI, HTTPException
from fastapi.middleware.cors import CORSMiddleware
from fastapi.responses import PlainTextResponse
from flask import Flask
from interfaces import call, django_site, passed, warns
from rest_framework.response import Response
from rest_framework.views import APIView

from ratelimit import Limiter, RateLimited, shared
from ratelimit.web import RateLimit, RateLimitMiddleware

THREE = "sliding 3/hour"
PEER = "192.0.2.1"
PREFLIGHT = [("origin", b"https://app.example"), ("access-control-request-method", b"GET")]
METHODS = ["GET", "OPTIONS"]
PAGE = PlainTextResponse("page")


def runs(app: Any, **given: Any) -> int:
    """Returns how many of 5 preflights reach the handler. The others must get an empty 200 that no cache stores."""
    answers = [call(app, "/", "OPTIONS", lines=PREFLIGHT, **given) for _ in range(5)]
    stopped = [answer for answer in answers if b"page" not in answer.body]
    assert all(
        (each.status, each.body, dict(each.headers)["cache-control"]) == (200, b"", "no-store") for each in stopped
    )
    return 5 - len(stopped)


def add_cors(response: Any) -> Any:
    """Does what Flask-CORS does in its hook."""
    response.headers["Access-Control-Allow-Methods"] = "GET"
    return response


def with_cors(app: Any) -> Any:
    """Wraps an ASGI application in middleware that adds CORS headers to each response."""

    async def serve(scope: Any, receive: Any, send: Any) -> None:
        async def send_with_cors(message: Any) -> None:
            await send({**message, "headers": [*message.get("headers", ()), (b"access-control-allow-methods", b"GET")]})

        await app(scope, receive, send_with_cors)

    return serve


@contextmanager
def served(place: str, limit: RateLimit) -> Iterator[Any]:
    """Gives an application whose handler takes all methods. The limit is inside its CORS headers, if there are any."""
    if place == "asgi":
        yield RateLimitMiddleware(with_cors(limit.asgi(PAGE)))
    elif place == "fastapi":
        api = FastAPI(exception_handlers={RateLimited: lambda *_: PlainTextResponse("slow down", 429)})
        api.add_middleware(RateLimitMiddleware)
        api.add_api_route("/", lambda: "page", methods=METHODS, dependencies=[limit.fastapi()])
        yield api
    elif place in ("flask", "wsgi"):
        app = Flask("app")
        app.add_url_rule(
            "/", "page", limit.flask(lambda: "page") if place == "flask" else lambda: "page", methods=METHODS
        )
        if place == "flask":
            app.after_request(add_cors)
        yield RateLimit("99/hour").wsgi(app) if place == "flask" else limit.wsgi(app)
    else:

        class Page(APIView):
            authentication_classes = ()
            throttle_classes = (limit.drf,)

            def options(self, *_: Any) -> Response:
                return Response("page")

        view = Page.as_view() if place == "drf" else limit.django(lambda _: HttpResponse("page"))
        with django_site("wsgi", [path("", lambda request: add_cors(view(request)))]) as site:
            yield site


@pytest.mark.parametrize("place", ["asgi", "fastapi", "wsgi", "flask", "django", "drf"])
def test_forged_ones_are_limited_apart_and_a_ban_stops_them(place: str) -> None:
    limit = RateLimit(THREE, on_denied=lambda *_: pytest.fail("on_denied was called"))
    limit.limiter.block("192.0.2.2", seconds=60)
    with served(place, limit) as app:
        assert [runs(app), runs(app, peer="192.0.2.2")] == [3, 0]
    assert [limit.limiter.remaining(PEER), limit.limiter.remaining(("preflight", PEER))] == [3, 0]


@pytest.mark.parametrize("place", ["asgi", "wsgi"])
@pytest.mark.parametrize("has_store", [False, True])
def test_a_denial_starts_no_lockout_even_if_nothing_can_wait(place: str, has_store: bool, tmp_path: Any) -> None:
    options: dict[str, Any] = {"lockout_ms": 86_400_000, "max_waiters": 0}
    limiter = shared(THREE, name="api", store=tmp_path.as_uri(), **options) if has_store else Limiter(THREE, **options)
    limiter.close()
    with served(place, RateLimit(limiter)) as app:
        assert runs(app) == 3
    assert not limiter.peek(("preflight", PEER)).blocked


def browsers_that_pass(app: Any) -> int:
    def passes(peer: str) -> bool:
        answer = call(app, "/", "OPTIONS", peer=peer, lines=PREFLIGHT)
        return "access-control-allow-methods" in dict(answer.headers) and call(app, peer=peer).status == 200

    return sum(passes(f"192.0.2.{number}") for number in range(10))


@pytest.mark.parametrize("store", [None, "memory", "file"])
def test_a_refunded_one_holds_no_place_under_the_cap(store: str | None, tmp_path: Any) -> None:
    url = {"memory": "memory://", "file": tmp_path.as_uri()}.get(store)
    limit = RateLimit(THREE, name="capped-preflights", store=url, max_identities=10)
    assert browsers_that_pass(limit.asgi(CORSMiddleware(PAGE, allow_origins=["*"]))) == 10


@pytest.mark.parametrize("is_wrapped", [False, True])
def test_the_automatic_response_of_flask_is_refunded_once_a_hook_makes_it_an_answer(is_wrapped: bool) -> None:
    app = Flask("app")
    RateLimit(THREE, max_identities=10).init_app(app)
    app.after_request(add_cors)
    app.add_url_rule("/", "page", lambda: "page")
    assert browsers_that_pass(RateLimit("99/hour").wsgi(app) if is_wrapped else app) == 10


def test_a_refund_does_not_erase_forged_ones() -> None:
    limit = RateLimit(THREE)
    app = limit.asgi(CORSMiddleware(PAGE, allow_origins=["*"]))
    limit.limiter.check(("preflight", PEER), 2)
    assert passed(app, "/", "OPTIONS", lines=PREFLIGHT) == 8
    assert limit.limiter.remaining(("preflight", PEER)) == 1


def needs_user() -> Any:
    raise HTTPException(401)


@pytest.mark.parametrize("options", [
    {"key": needs_user}, {"skip": needs_user}, {"cost": needs_user}, {"limit": needs_user},
    {"key": lambda: None}, {"key": lambda: object()}, {"cost": lambda: None}, {"limit": lambda: "0/hour"},
    {"dry_run": True}, {"limit": "3/hour", "name": "api", "store": lambda *_: 9},
])  # fmt: skip
def test_it_is_free_where_it_cannot_be_counted(options: Any, caplog: Any) -> None:
    with warns(caplog):
        assert runs(RateLimit(**{"limit": THREE, **options}).asgi(PAGE)) == 5


def test_an_error_of_the_limiter_is_not_hidden() -> None:
    class Failing(Limiter):
        def check(self, *_: Any) -> Any:
            raise OSError

    with pytest.raises(OSError):  # noqa: PT011
        runs(RateLimit(Failing(THREE)).asgi(PAGE))
