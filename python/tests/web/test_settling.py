"""A handler settles its request's true cost, once, before or while it responds. A denial's headers tell the truth."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any

import flask
import pytest
import werkzeug
from conftest import Redis, eventually, free_port
from django.http import HttpResponse, StreamingHttpResponse
from django.urls import path
from fastapi import FastAPI, Request, Response
from fastapi.responses import StreamingResponse
from interfaces import INTERFACES, Broken, call, django_site, loop, warns
from interfaces import Request as Sent
from redis import Redis as Client
from redis.asyncio import Redis as AsyncClient
from rest_framework.views import APIView

from ratelimit import Limiter, ManualClock, redis_through, shared
from ratelimit.web import RateLimit, RateLimitMiddleware

HUNDRED = "sliding 100/day"
PEER = "192.0.2.1"
PLACES = [
    "fastapi",
    "fastapi async",
    "wsgi",
    "flask",
    "flask async",
    "flask async in wsgi",
    "django wsgi",
    "django asgi async",
    "drf",
]


@pytest.fixture
def sites() -> Iterator[ExitStack]:
    with ExitStack() as stack:
        yield stack


def site(place: str, limit: RateLimit, sites: ExitStack, early: Any = id, late: Any = id) -> Any:
    """Returns an application that calls `early` with the request in its handler, and `late` while it streams."""

    def stream(request: Any) -> Iterator[bytes]:
        yield b"hello"
        late(request)

    async def async_stream(request: Any) -> AsyncIterator[bytes]:
        yield b"hello"
        late(request)

    def handler(respond: Callable[[Any], Any]) -> Any:
        def view(request: Request) -> Any:
            early(request)
            return respond(async_stream(request) if "async" in place and "flask" not in place else stream(request))

        async def async_view(request: Request) -> Any:
            return view(request)

        return async_view if "async" in place else view

    if "fastapi" in place:
        app: Any = FastAPI()
        app.add_middleware(RateLimitMiddleware)
        app.get("/", dependencies=[limit.fastapi()], response_model=None)(handler(StreamingResponse))
        return app
    if "flask" in place:
        app, view = flask.Flask("app"), handler(flask.Response)
        view = app.ensure_sync(view) if "wsgi" in place else limit.flask(view)
        app.get("/")(lambda: view(flask.request.environ))
        return limit.wsgi(app) if "wsgi" in place else app
    if place == "wsgi":
        return limit.wsgi(lambda environ, start: handler(werkzeug.Response)(environ)(environ, start))
    view = handler(StreamingHttpResponse)
    if place == "drf":
        view = type("Items", (APIView,), {"throttle_classes": [limit.drf], "get": staticmethod(view)}).as_view()
    else:
        view = limit.django(view)
    return sites.enter_context(django_site("asgi" if "asgi" in place else "wsgi", [path("", view)]))


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("moment", ["early", "late"])
@pytest.mark.parametrize("store", ["memory", "redis"])
def test_the_first_cost_counts(place: str, moment: str, store: str, sites: ExitStack, redis: Redis) -> None:
    limiter = Limiter(HUNDRED) if store == "memory" else shared(HUNDRED, name=f"{place}{moment}", store=redis.url)
    limit, costs = RateLimit(limiter, cost=10, refund_if=[200] if moment == "early" else None), [0, 30, 3]

    def settle(request: Any) -> None:
        limit.settle(request, costs.pop())
        limit.settle(request, 50)
        limit.refund(request)

    app = site(place, limit, sites, **{moment: settle})
    for shown, left in ((90, 97), (87, 67), (57, 67)):
        answer = call(app)
        assert (answer.body, f";a={shown};" in dict(answer.headers)["ratelimit"]) == (b"hello", True)
        if (place, moment, store) == ("django asgi async", "late", "redis"):
            # Django's middleware has returned by then, so a task settles.
            loop.run_until_complete(eventually(lambda: not asyncio.all_tasks() - {asyncio.current_task()}))
        assert limiter.remaining(PEER) == left


@pytest.mark.parametrize("place", ["fastapi", "fastapi async", "django asgi async"])
def test_an_async_client_settles(place: str, sites: ExitStack, redis: Redis) -> None:
    client = AsyncClient.from_url(redis.url)
    limit = RateLimit(HUNDRED, name=f"own {place}", store=redis_through(client.execute_command))
    call(site(place, limit, sites, early=lambda request: limit.settle(request, 7)))
    assert loop.run_until_complete(limit.limiter.aremaining(PEER)) == 93
    loop.run_until_complete(client.aclose())


@pytest.mark.parametrize(("by_status", "left"), [(False, 100), (True, 50)])
def test_a_true_cost_overrides_refund_if_but_not_a_refund(by_status: bool, left: int, sites: ExitStack) -> None:
    limit = RateLimit(HUNDRED, cost=10, refund_if=[200] if by_status else None)
    call(site("flask", limit, sites, id if by_status else limit.refund, lambda request: limit.settle(request, 50)))
    assert limit.limiter.remaining(PEER) == left


def test_a_refunded_request_of_the_fallback_costs_only_its_true_amount(sites: ExitStack, redis: Redis) -> None:
    client, failures = Client.from_url(redis.url), [ConnectionError("refused")]

    def execute(*command: Any) -> Any:
        if failures:
            raise failures.pop()
        return client.execute_command(*command)

    limiter = shared(HUNDRED, name="refunded", store=redis_through(execute))
    limit = RateLimit(limiter, cost=10, refund_if=[200])
    with client:
        call(site("flask", limit, sites, late=lambda request: limit.settle(request, 50)))
        assert (limiter.stats().failed, limiter.usage(PEER)[0].used) == (1, 50)


def test_a_hook_that_settles_every_response_charges_no_denied_request() -> None:
    app, outer, inner = flask.Flask("app"), RateLimit(HUNDRED), RateLimit("sliding 10/day")
    app.get("/")(outer.flask(inner.flask(lambda: "")))
    app.after_request(lambda response: outer.settle(flask.request, 5) or inner.settle(flask.request, 5) or response)
    assert [call(app).status for _ in range(4)] == [200, 200, 429, 429]
    assert [limit.limiter.usage(PEER)[0].used for limit in (outer, inner)] == [10, 10]


def test_plans_and_views_settle(sites: ExitStack) -> None:
    base = Limiter(HUNDRED)
    plan = RateLimit(base.with_limits("sliding 50/day"))
    limit = RateLimit(lambda _: plan)
    for settling in (limit, plan, RateLimit(base)):
        call(site("wsgi", limit, sites, lambda request, settling=settling: settling.settle(request, 7)))
    assert base.remaining(PEER) == 100 - 7 - 7 - 1


def test_a_cost_stands_if_the_handler_then_fails_or_has_ended(sites: ExitStack, redis: Redis) -> None:
    limit, requests = RateLimit(HUNDRED, name="failing", store=redis.url), []

    def fail(request: Any) -> None:
        limit.settle(request, 7)
        raise Broken

    with pytest.raises(Broken):
        call(site("fastapi async", limit, sites, fail))
    call(site("fastapi async", limit, sites, requests.append))
    limit.settle(requests[0], 20)
    assert limit.limiter.remaining(PEER) == 73


@pytest.mark.parametrize("place", ["flask async", "flask async in wsgi"])
def test_a_cost_stands_if_flask_propagates_the_error(place: str, sites: ExitStack, redis: Redis) -> None:
    limit = RateLimit(HUNDRED, name=f"failing {place}", store=redis.url)

    def fail(request: Any) -> None:
        limit.settle(request, 7)
        raise Broken

    app = site(place, limit, sites, fail)
    getattr(app, "app", app).testing = True
    with pytest.raises(Broken):
        call(app)
    assert limit.limiter.remaining(PEER) == 93


@pytest.mark.parametrize("place", ["fastapi async", "flask async", "flask async in wsgi", "django asgi async"])
def test_the_middleware_settles_for_an_async_handler(place: str, sites: ExitStack, redis: Redis) -> None:
    """Settling in the handler would block its event loop, and a task would be cancelled when Flask's loop ends."""
    limit, tasks = RateLimit(HUNDRED, name=f"deferred {place}", store=redis.url), []

    def settle(request: Any) -> None:
        before = asyncio.all_tasks()
        limit.settle(request, 7)
        tasks.extend(asyncio.all_tasks() - before)
        assert ThreadPoolExecutor(1).submit(limit.limiter.remaining, PEER).result() == 99

    assert (call(site(place, limit, sites, settle)).status, tasks) == (200, [])
    assert limit.limiter.remaining(PEER) == 93


def test_a_limit_that_took_nothing_only_checks_the_cost(sites: ExitStack) -> None:
    limit = RateLimit(HUNDRED, skip=lambda _: True)
    call(site("wsgi", limit, sites, lambda request: limit.settle(request, 7)))
    assert limit.limiter.remaining(PEER) == 100
    for cost, error in ((-1, ValueError), (2**32, ValueError), (1.5, TypeError), (None, TypeError)):
        with pytest.raises(error, match="cost"):
            limit.settle({}, cost)


def test_a_store_that_cannot_settle_leaves_the_response_alone(sites: ExitStack, caplog: Any) -> None:
    down = RateLimit(HUNDRED, name="down", store=f"redis://127.0.0.1:{free_port()}")
    assert call(site("wsgi", down, sites, lambda request: down.settle(request, 7))).body == b"hello"
    down.limiter.close()
    counting = RateLimit(HUNDRED.removeprefix("sliding "), name="own", store=lambda *_: 1)
    with warns(caplog, "ignored_option"):
        assert call(site("wsgi", counting, sites, lambda request: counting.settle(request, 7))).body == b"hello"


RESPONSES = {"asgi": Response, "fastapi": Response, "wsgi": werkzeug.Response, "flask": flask.Response}


@pytest.mark.parametrize("interface", INTERFACES)
@pytest.mark.parametrize("own", [{}, {"Retry-After": "7"}])
def test_only_a_retry_after_that_on_denied_sets_is_kept(interface: str, own: dict[str, str]) -> None:
    clock, reused = ManualClock(), RESPONSES.get(interface, HttpResponse)(headers=own)
    reused.status_code = 429
    limits = [RateLimit(HUNDRED), RateLimit("1/minute", clock=clock, on_denied=lambda *_: reused)]
    waits = []
    for _ in range(3):
        waits.append([value for name, value in INTERFACES[interface](limits, Sent()).headers if name == "retry-after"])
        clock.advance(10_000)
    assert waits == ([[], ["7"], ["7"]] if own else [[], ["50"], ["40"]])


@pytest.mark.parametrize("interface", INTERFACES)
def test_a_denial_shows_the_outer_limits_as_rolled_back(interface: str) -> None:
    limits = [
        RateLimit("100/minute", name="quota", cost=50, clock=ManualClock(), fields="legacy"),
        RateLimit("9/day", name="counting", store=lambda *_: 1),
        RateLimit("9/day", name="down", store=f"redis://127.0.0.1:{free_port()}", on_store_error="allow"),
        RateLimit("0/day", name="inner"),
    ]
    headers = dict(INTERFACES[interface](limits, Sent()).headers)
    limits[2].limiter.close()
    quota, counting, inner = headers["ratelimit"].split(", ")
    assert (quota, headers["x-ratelimit-remaining"]) == ('"quota";a=100;w=60;r=100;t=60', "100")
    assert (counting.split(";")[1], inner.split(";")[0]) == ("a=8", '"inner"')
