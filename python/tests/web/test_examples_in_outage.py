"""Runs the manual's examples that compute from a decision while their store is down, with each `on_store_error`."""

import asyncio
import functools
import json
import socket
import uuid
from collections.abc import Iterator
from contextlib import ExitStack
from types import SimpleNamespace
from typing import Any
from unittest import mock

import flask
import pytest
from conftest import PATIENCE_S, Redis
from fastapi import HTTPException
from interfaces import call, passed
from recipe_site import Site
from test_recipes import FENCE, LOGIN, MIGRATING, PLANS, RECIPES, ROOT, WEB, Page

import ratelimit
from ratelimit.web import Limits, RateLimit

OPERATIONS = "reference/operations.md"


class Outage:
    """Creates limiters on a Redis that refuses connections."""

    def __init__(self, url: str, mode: str) -> None:
        self.url, self.mode = url, mode

    def limiter(self, policy: Any) -> Any:
        return ratelimit.shared(policy, name=uuid.uuid4().hex, store=self.url, on_store_error=self.mode)

    def expected(self, **by_mode: Any) -> Any:
        return by_mode[self.mode]


@pytest.fixture(params=["allow", "local", "deny"])
def down(request: pytest.FixtureRequest) -> Iterator[Outage]:
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield Outage(f"redis://127.0.0.1:{held.getsockname()[1]}", request.param)


def run(page: str, marker: str, **names: Any) -> dict[str, Any]:
    """Runs the block that has `marker` without its assertions, which expect a healthy store. Returns its names."""
    [block] = [block for block in FENCE.findall((ROOT / "docs" / page).read_text("utf-8")) if marker in block]
    exec(compile(block, page, "exec", optimize=1), names)
    return names


def test_a_typo_starts_no_escalating_lockout(down: Outage) -> None:
    page = Page(LOGIN, down.url)
    page["failures"] = failures = mock.Mock(wraps=down.limiter(page["failures"].policies))
    attempt = functools.partial(page["is_valid"], "192.0.2.1", "ada")
    if down.mode == "deny":
        with pytest.raises(ratelimit.RateLimited, match="in 1 s"):
            attempt("typo")
    else:
        assert [attempt("typo"), attempt("correct horse")] == [False, True]
    # A block would be resent, and lock the user out once the store is back.
    failures.block.assert_not_called()


def test_the_escalating_lockout_still_stops_guesses_when_redis_dies(own_redis: Redis) -> None:
    page = Page(LOGIN, own_redis.url)
    page["failures"].ready(PATIENCE_S)
    page["failures"] = failures = mock.Mock(wraps=page["failures"])
    own_redis.kill()
    attempt = functools.partial(page["is_valid"], "192.0.2.1")
    assert [attempt("ada", word) for word in ["typo"] * 4 + ["correct horse"] * 2] == [False] * 4 + [True] * 2
    failures.block.reset_mock()
    assert not any(attempt("eve", "guess") for _ in range(5))
    failures.block.assert_called_once_with(("192.0.2.1", "eve"), seconds=30)


def test_taking_what_is_left_ends_and_keeps_the_limit(down: Outage) -> None:
    take_up_to = run(OPERATIONS, "def take_up_to(", uploads=down.limiter("sliding 10/day"))["take_up_to"]
    assert [take_up_to("ada", 8) for _ in range(3)] == down.expected(allow=[0] * 3, local=[8, 2, 0], deny=[0] * 3)


def test_a_key_with_permits_left_is_not_blocked(down: Outage) -> None:
    codes = mock.Mock(wraps=down.limiter("sliding 3/day"))
    run(OPERATIONS, "attempt = codes.check(", Limiter=mock.Mock(return_value=codes), clock=None)
    assert (codes.check.call_count, codes.block.call_count) == (2, 0)


def test_the_usage_endpoint_shows_no_numbers(down: Outage) -> None:
    policy = "60/minute; 1000/month"
    usage = run(PLANS, "async def usage(", quota=down.limiter(policy))["usage"]
    with pytest.raises(HTTPException, match="503"):
        asyncio.run(usage(SimpleNamespace(state=SimpleNamespace(user="ada", limits=policy))))


@pytest.mark.parametrize("down", ["local"], indirect=True)
def test_a_paced_call_settles_in_the_fallback(down: Outage) -> None:
    client = mock.MagicMock()
    client.chat.completions.create.return_value.usage.total_tokens = 500
    names = run("guides/pacing.md", "def complete(", ratelimit=ratelimit, REDIS=down.url, openai=mock.Mock())
    names["budgets"] = down.limiter("bucket 9000 + 1/day")
    names["complete"](client, "ada", "model", "hi")
    assert names["budgets"].remaining("ada") == 8500


def test_the_throttle_of_ninja(down: Outage) -> None:
    limits = Limits(store=down.url, on_store_error=down.mode, prefix=uuid.uuid4().hex)
    throttle = run(MIGRATING, "class Throttle(BaseThrottle)", limits=limits)["Throttle"]("sliding 1/day", "ninja")
    allowed = [throttle.allow_request(SimpleNamespace(auth="ada")) for _ in range(2)]
    assert allowed == down.expected(allow=[True, True], local=[True, False], deny=[False, False])
    assert throttle.wait() == down.expected(allow=0, local=pytest.approx(86_400, rel=0.01), deny=1)


def test_a_handler_that_reads_its_decisions(down: Outage) -> None:
    page = Page(RECIPES, down.url)
    page["soft"] = RateLimit(down.limiter("sliding 1/day"), dry_run=True)
    site = Site("flask", page, ExitStack())
    app = site.serve("soft", handler=lambda request: f"{page['news'](request)} {page['remaining'](request)}")
    expected = down.expected(allow=[b"fresh None"] * 2, local=[b"fresh 0", b"cached 0"], deny=[b"cached None"] * 2)
    assert [call(app).body for _ in range(2)] == expected


@pytest.mark.parametrize("down", ["allow", "local"], indirect=True)
def test_delayed_requests_are_paced_by_the_fallback(down: Outage) -> None:
    names = run(RECIPES, "def wait_for_turn(", Limiter=lambda _: down.limiter("sliding 1/day"), Any=Any, client_ip=str)
    asyncio.run(names["wait_for_turn"]("ada"))
    with pytest.raises(ratelimit.RateLimited):
        asyncio.run(names["wait_for_turn"]("ada"))


@pytest.mark.parametrize("down", ["local", "deny"], indirect=True)
def test_responses_and_logs_name_the_true_wait(down: Outage, caplog: pytest.LogCaptureFixture) -> None:
    def limit(_: str, **options: Any) -> RateLimit:
        return RateLimit(down.limiter("sliding 1/day"), **options)

    def denial(limit: RateLimit, app: flask.Flask) -> bytes:
        app.get("/")(limit.flask(lambda: ""))
        assert passed(app) == down.expected(local=1, deny=0)
        return call(app).body

    wait_s = down.expected(local=pytest.approx(86_400, rel=0.01), deny=1)
    polite = run(RECIPES, "polite =", RateLimit=limit)["polite"]
    assert json.loads(denial(polite, flask.Flask("shop")))["wait"] == wait_s
    logged = run(RECIPES, "logged =", RateLimit=limit, Any=Any, client_ip=lambda _: "ada")["logged"]
    with_handler = run(WEB, "@web.errorhandler(429)", web=flask.Flask("shop"))["web"]
    assert int(denial(logged, with_handler).split()[-2]) == wait_s
    assert [record.args for record in caplog.records if record.name == "shop"][-1] == ("ada", wait_s)
