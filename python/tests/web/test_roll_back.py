"""A limit with `roll_back=False` keeps its permit when a later limit denies the request."""

import functools

import flask
import pytest
from interfaces import INTERFACES, Request, call

from ratelimit import Concurrency, Limiter, RateLimited
from ratelimit.web import Limits, RateLimit

ADDRESS = Request().peer
THREE = "sliding 3/hour"
each_interface = pytest.mark.parametrize("send", INTERFACES.values(), ids=INTERFACES)


def used_up():
    limiter = Limiter("sliding 1/hour")
    limiter.check(ADDRESS)
    return RateLimit(limiter)


def saturated():
    limiter = Limiter(THREE, max_identities=1)
    limiter.check("another")
    return RateLimit(limiter)


def failed_closed():
    return RateLimit("3/hour", name="broken", store=lambda *_: 1 / 0, on_store_error="deny")


def without_key():
    return RateLimit(THREE, key=lambda: None, on_missing_key="deny")


def without_places():
    return RateLimit(Concurrency(0))


@each_interface
@pytest.mark.parametrize("later", [used_up, saturated, failed_closed, without_key, without_places])
def test_only_that_limit_keeps_its_permit_and_its_header_says_so(send, later):
    statuses = []
    first, last = RateLimit(THREE, name="first"), RateLimit(THREE, name="last", roll_back=True)
    kept = RateLimit(THREE, name="kept", roll_back=False, refund_if=statuses.append)
    dry = RateLimit(THREE, roll_back=False, dry_run=True)
    response = send([first, kept, dry, last, later()], Request())
    assert response.status >= 400
    assert [limit.limiter.remaining(ADDRESS) for limit in (first, kept, dry, last)] == [3, 2, 2, 3]
    for entry in ('"first";a=3;', '"kept";a=2;', '"last";a=3;'):
        assert entry in dict(response.headers)["ratelimit"]
    assert statuses == []


@each_interface
def test_a_place_is_released_all_the_same(send):
    jobs = Concurrency(1)
    response = send([RateLimit(jobs, name="jobs", roll_back=False), used_up()], Request())
    assert (response.status, jobs.in_flight(ADDRESS)) == (429, 0)
    assert '"jobs";a=1' in dict(response.headers)["ratelimit"]


@pytest.mark.parametrize(
    ("of_group", "own", "of_plan", "remaining"),
    [
        (False, None, None, 2),
        (False, True, None, 3),
        (None, False, None, 2),
        (None, None, False, 2),
        (None, False, True, 3),
    ],
)
def test_groups_and_plans_pass_the_option_on(of_group, own, of_plan, remaining):
    def option(value):
        return {} if value is None else {"roll_back": value}

    plan = RateLimit(THREE, **option(of_plan))
    limit = Limits(store="memory://", **option(of_group)).limit(lambda: plan, name="plans", **option(own))
    assert INTERFACES["wsgi"]([limit, used_up()], Request()).status == 429
    assert plan.limiter.remaining(ADDRESS) == remaining


def test_a_denial_that_becomes_a_redirect_is_not_refunded():
    app, limited = flask.Flask("app"), used_up().flask(lambda: "")
    kept = RateLimit(THREE, roll_back=False, refund_if=range(200, 400))
    kept.init_app(app)

    @app.get("/")
    @functools.wraps(limited)
    def view():
        try:
            return limited()
        except RateLimited:
            return flask.redirect("/login")

    assert [call(app).status for _ in range(4)] == [302, 302, 302, 429]


@pytest.mark.parametrize("value", ["false", 0, None])
def test_the_option_is_a_boolean(value):
    with pytest.raises(TypeError, match=f"roll_back is {value!r}, must be True or False"):
        RateLimit(THREE, roll_back=value)
