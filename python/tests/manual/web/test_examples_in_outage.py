"""Runs the manual's examples that compute from a decision while their store is down, with each `on_store_error`."""

import asyncio
import functools
import json
import socket
import uuid
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any
from unittest import mock

import fastapi
import flask
import manual
import pytest
from fastapi import HTTPException
from interfaces import call, passed
from pasted_recipes import Change, Recipe, paste
from pasted_recipes import recipe as recipe
from test_recipes import PLANS, WEB

import ratelimit
from ratelimit.web import Limits, RateLimit

OPERATIONS = "reference/operations.md"


class Outage:
    """Creates limiters on a Redis that refuses connections."""

    def __init__(self, url: str, mode: str) -> None:
        self.url, self.mode = url, mode

    def limiter(self, policy: Any) -> Any:
        return ratelimit.shared(policy, name=uuid.uuid4().hex, store=self.url, on_store_error=self.mode)

    def in_place_of(self, code: str) -> Change:
        """Returns the change that gives a recipe such a limiter, which allows one request a day."""
        options = f"name={uuid.uuid4().hex!r}, store={self.url!r}, on_store_error={self.mode!r}"
        return code, f'ratelimit.shared("sliding 1/day", {options})'

    def expected(self, **by_mode: Any) -> Any:
        return by_mode[self.mode]


@pytest.fixture(params=["allow", "local", "deny"])
def down(request: pytest.FixtureRequest) -> Iterator[Outage]:
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield Outage(f"redis://127.0.0.1:{held.getsockname()[1]}", request.param)


def run(page: str, marker: str, **names: Any) -> dict[str, Any]:
    """Runs the block that has `marker` without its assertions, which expect a healthy store. Returns its names."""
    block = manual.page(f"docs/{page}").block("python", containing=marker)
    exec(compile(block, page, "exec", optimize=1), names)
    return names


def test_a_typo_starts_no_escalating_lockout(down: Outage, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("REDIS_URL", down.url)
    example: dict[str, Any] = {}
    exec((manual.ROOT / "examples/escalating-lockout/escalation.py").read_text("utf-8"), example)
    failures = mock.Mock(wraps=down.limiter("sliding 10/day"))
    example |= {"begin_login": mock.Mock(), "limits": mock.Mock(**{"shared.return_value": failures})}
    attempt = functools.partial(example["is_valid_with_penalty"], "192.0.2.1", "ada")
    if down.mode == "deny":
        with pytest.raises(ratelimit.RateLimited, match="in 1 s"):
            attempt("typo")
    else:
        assert [attempt("typo"), attempt("correct horse")] == [False, True]
    # A block would be resent, and lock the user out once the store is back.
    failures.block.assert_not_called()


def test_taking_what_is_left_ends_and_keeps_the_limit(down: Outage) -> None:
    take_up_to = run(OPERATIONS, "def take_up_to(", uploads=down.limiter("sliding 10/day"))["take_up_to"]
    assert [take_up_to("ada", 8) for _ in range(3)] == down.expected(allow=[0] * 3, local=[8, 2, 0], deny=[0] * 3)


def test_the_usage_endpoint_shows_no_numbers(down: Outage) -> None:
    names = {**vars(fastapi), "app": fastapi.FastAPI(), "authenticate": lambda: None}
    usage = run(PLANS, "async def usage(", quota=down.limiter("1000/month"), **names)["usage"]
    with pytest.raises(HTTPException, match="503"):
        asyncio.run(usage(SimpleNamespace(state=SimpleNamespace(user="ada", per_month=1000))))


@pytest.mark.parametrize("down", ["local"], indirect=True)
def test_a_paced_call_settles_in_the_fallback(down: Outage) -> None:
    client = mock.MagicMock()
    client.chat.completions.create.return_value.usage.total_tokens = 500
    names = run("guides/pacing.md", "def complete(", ratelimit=ratelimit, REDIS=down.url, openai=mock.Mock())
    names["budgets"] = down.limiter("bucket 9000 + 1/day")
    names["complete"](client, "ada", "model", "hi")
    assert names["budgets"].remaining("ada") == 8500


def test_the_throttle_of_ninja(down: Outage) -> None:
    names: dict[str, Any] = {}
    exec((manual.ROOT / "examples/migrating/ninja_throttles.py").read_text(), names)
    names["limits"] = Limits(store=down.url, on_store_error=down.mode, prefix=uuid.uuid4().hex)
    throttle = names["Throttle"]("sliding 1/day", "ninja")
    allowed = [throttle.allow_request(SimpleNamespace(auth="ada")) for _ in range(2)]
    assert allowed == down.expected(allow=[True, True], local=[True, False], deny=[False, False])
    assert throttle.wait() == down.expected(allow=0, local=pytest.approx(86_400, rel=0.01), deny=1)


@paste("Degrade instead of denying", "FastAPI", "Flask")
def test_a_soft_limit(down: Outage, recipe: Recipe) -> None:
    app = recipe.start(down.in_place_of('"sliding 3/minute"'))
    expected = down.expected(allow=["fresh"] * 2, local=["fresh", "cached"], deny=["cached"] * 2)
    assert [json.loads(call(app, "/news").body) for _ in range(2)] == expected


@paste("Read the remaining requests in a handler", "FastAPI", "Flask")
def test_a_handler_shows_only_a_true_count(down: Outage, recipe: Recipe) -> None:
    policy, limiter = down.in_place_of('"sliding 5/minute"')
    app = recipe.start((policy, f"{limiter}, dry_run=True"))
    assert json.loads(call(app, "/quota").body) == {"remaining": down.expected(allow=None, local=0, deny=None)}


@paste("Delay requests instead of denying", "FastAPI")
@pytest.mark.parametrize("down", ["allow", "local"], indirect=True)
def test_delayed_requests_are_paced_by_the_fallback(down: Outage, recipe: Recipe) -> None:
    assert passed(recipe.start(down.in_place_of('limits.shared("bucket 5 + 1/second", name="pace")')), "/search") == 1


@paste("Make retries count", "FastAPI")
def test_charging_a_retry_does_not_fail(down: Outage, recipe: Recipe) -> None:
    app = recipe.start(down.in_place_of('limits.shared("sliding 5/minute", name="api")'))
    assert passed(app) == down.expected(allow=8, local=1, deny=0)


def denial(down: Outage, app: Any) -> bytes:
    assert passed(app) == down.expected(local=1, deny=0)
    return call(app).body


def true_wait_s(down: Outage) -> Any:
    return down.expected(local=pytest.approx(86_400, rel=0.01), deny=1)


@paste("Custom responses", "Flask")
@pytest.mark.parametrize("down", ["local", "deny"], indirect=True)
def test_a_custom_response_names_the_true_wait(down: Outage, recipe: Recipe) -> None:
    app = recipe.start(down.in_place_of('"sliding 5/minute"'))
    assert json.loads(denial(down, app))["wait"] == true_wait_s(down)


@paste("Log denials", "Flask")
@pytest.mark.parametrize("down", ["local", "deny"], indirect=True)
def test_a_log_names_the_true_wait(down: Outage, recipe: Recipe, caplog: pytest.LogCaptureFixture) -> None:
    denial(down, recipe.start(down.in_place_of('"sliding 5/minute"')))
    assert [record.args for record in caplog.records if record.name == "shop"][-1] == ("192.0.2.1", true_wait_s(down))


@pytest.mark.parametrize("down", ["local", "deny"], indirect=True)
def test_an_error_handler_names_the_true_wait(down: Outage) -> None:
    app = run(WEB, "@web.errorhandler(429)", web=flask.Flask("shop"))["web"]
    app.get("/")(RateLimit(down.limiter("sliding 1/day")).flask(lambda: ""))
    assert int(denial(down, app).split()[-2]) == true_wait_s(down)
