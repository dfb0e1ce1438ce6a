"""Each function that users give works, or fails the request, or warns once: async, raising, or with odd results."""

import asyncio
import functools
import uuid
from typing import Any

import pytest
from fastapi import Body, FastAPI, HTTPException, Response
from interfaces import INTERFACES, Request, call, passed, warns

from ratelimit import Limiter, Policy
from ratelimit.web import RateLimit, RateLimitMiddleware, by_ip

TWO = "sliding 2/hour"


@pytest.fixture(params=INTERFACES)
def count(request: pytest.FixtureRequest) -> Any:
    """Counts how many of five requests pass a route's limit. They come from five addresses of one network."""

    def counted(limit: RateLimit, status: int = 200) -> int:
        limits = [RateLimit(TWO, name="off", enabled=False), limit]
        got = [INTERFACES[request.param](limits, Request(f"2001:db8::{n}", status=status)).status for n in range(5)]
        assert set(got) <= {status, 429}
        return got.count(status)

    return counted


async def later(answer: Any) -> Any:
    await asyncio.sleep(0.001)
    return answer


async def is_success(status: int) -> Any:
    return await later(status < 400)


def test_an_async_refund_if_is_awaited_under_every_server(count: Any) -> None:
    assert count(RateLimit(TWO, refund_if=is_success), 200) == 5
    assert count(RateLimit(TWO, refund_if=is_success), 401) == 2


@pytest.mark.parametrize(("options", "passing", "codes"), [
    ({"key": lambda _: later("ada")}, 2, []),
    ({"key": lambda _: 0}, 2, []),
    ({"key": [by_ip, lambda _: 42]}, 2, []),
    ({"key": lambda request: by_ip(request)}, 2, []),
    ({"key": lambda request: by_ip(ipv6_prefix=128)(request)}, 5, []),
    ({"key": lambda _: ("ada", None)}, 5, ["missing_key"]),
    ({"key": [by_ip, lambda _: later(None)]}, 5, ["missing_key"]),
    ({"cost": lambda _: later(2)}, 1, []),
    ({"skip": lambda _: later(False)}, 2, []),
    ({"skip": lambda _: None}, 2, []),
    ({"skip": lambda _: "/health"}, 5, ["wrong_result"]),
    ({"skip": lambda _: ""}, 2, ["wrong_result"]),
    ({"refund_if": lambda _: None}, 2, []),
    ({"refund_if": lambda status: status}, 5, ["wrong_result"]),
    ({"refund_if": lambda response: response.status_code}, 2, ["refund_failed"]),
    ({"on_denied": lambda *_: None}, 2, []),
    ({"on_denied": lambda *_: later({"error": "slow down"})}, 2, []),
    ({"on_denied": lambda *_: 429}, 2, ["wrong_result"]),
    ({"dry_run": "true"}, 5, ["wrong_option"]),
    ({"name": "a", "names": ["b"]}, 2, []),
])  # fmt: skip
def test_an_option_works_or_warns_once(count: Any, options: Any, passing: int, codes: list[str], caplog: Any) -> None:
    with warns(caplog, *codes):
        assert count(RateLimit(TWO, **options)) == passing


@pytest.mark.parametrize("cost", [None, False, 0.0, -1, "1"])
def test_what_is_no_cost_is_not_a_free_request(count: Any, cost: object) -> None:
    with pytest.raises((TypeError, ValueError), match="cost is"):
        count(RateLimit(TWO, cost=lambda _: cost))


@pytest.mark.parametrize(("outer", "inner", "passing", "codes"), [
    ({}, {"limit": lambda _: TWO}, 2, []),
    ({}, {"cost": 2}, 1, []),
    ({"cost": 2}, {}, 1, []),
    ({"cost": 2}, {"cost": 1}, 2, []),
    ({}, {"dry_run": True}, 5, []),
    ({}, {"enabled": False}, 5, []),
    ({}, {"skip": lambda _: True}, 5, []),
    ({}, {"refund_if": [200]}, 5, []),
    ({"key": by_ip(ipv6_prefix=128)}, {}, 5, []),
    ({"key": by_ip(ipv6_prefix=128)}, {"key": by_ip}, 2, []),
    ({}, {"count_preflight": True}, 2, ["ignored_option"]),
    ({"name": "a", "store": lambda *_: 1}, {}, 2, ["ignored_option"]),
])  # fmt: skip
def test_a_plan_keeps_the_options_that_it_was_given(
    count: Any, outer: Any, inner: Any, passing: int, codes: list[str], caplog: Any
) -> None:
    plan = RateLimit(**{"limit": TWO, **inner})
    with warns(caplog, *codes):
        assert count(RateLimit(lambda _: plan, **outer)) == passing


def test_equal_policies_are_one_plan(count: Any) -> None:
    plans = iter([TWO, "sliding 2 per hour", "sliding 2/60m", Policy(TWO), [Policy(TWO)]])
    assert count(RateLimit(lambda _: next(plans))) == 2


def test_a_plan_that_is_made_for_each_request_is_reported(caplog: Any) -> None:
    limit = RateLimit(lambda _: RateLimit(TWO))
    with warns(caplog, "limiter_per_request"):
        for _ in range(60):
            INTERFACES["wsgi"]([limit], Request())


def test_wrong_options_beside_a_plan_function_are_reported_at_the_start(caplog: Any) -> None:
    with warns(caplog, "wrong_option"):
        RateLimit(lambda _: TWO, fields="old")


@pytest.mark.parametrize("interface", INTERFACES)
def test_functions_may_leave_out_the_request(interface: str) -> None:
    def user() -> str:
        return "ada"

    decorated = functools.wraps(user)(lambda *given: user(*given))
    limiter = Limiter("sliding 9/hour")
    key = [user, decorated, lambda request=None: str(request is None)]
    INTERFACES[interface]([RateLimit(lambda: limiter, key=key, cost=lambda: 2, skip=lambda: False)], Request())
    assert limiter.remaining(("ada", "ada", "False")) == 7


def test_a_uuid_is_the_same_key_as_its_string() -> None:
    user, limiter = uuid.uuid4(), Limiter(TWO)
    keys = [lambda: user, lambda: (user, 1), [lambda: user, lambda: 2]]
    INTERFACES["flask"]([RateLimit(limiter, key=key) for key in keys], Request())
    assert [limiter.remaining(key) for key in (str(user), (str(user), 1), (str(user), 2))] == [1, 1, 1]


def test_a_handler_may_refund_its_request() -> None:
    app, outer, limit = FastAPI(), RateLimit("sliding 4/hour"), RateLimit(TWO)
    app.add_middleware(RateLimitMiddleware, limit=outer)
    app.add_middleware(RateLimitMiddleware, limit=limit)
    app.add_route("/", lambda request: limit.refund(request) or Response())
    assert passed(app) == 4


def test_a_body_that_middleware_read_reaches_the_handler() -> None:
    async def user(request: Any) -> Any:
        if "user" not in await request.json():
            raise HTTPException(400, "no user")
        return (await request.json())["user"]

    app = FastAPI()
    for _ in range(2):
        app.add_middleware(RateLimitMiddleware, limit=TWO, key=user)

    @app.post("/")
    async def greet(user: str = Body(embed=True)) -> str:
        return user

    as_json = [("content-type", b"application/json")]
    assert passed(app, "/", "POST", lines=as_json, body=[b'{"user":', b'"ada"}']) == 2
    assert call(app, "/", "POST", lines=as_json, body=[b'{"us', b'er":"bob"}']).body == b'"bob"'
    wrong = call(app, "/", "POST", lines=as_json, body=[b"{}"])
    assert (wrong.status, wrong.body) == (400, b'{"detail":"no user"}')
