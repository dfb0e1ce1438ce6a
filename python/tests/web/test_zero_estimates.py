"""A true cost counts although the estimate was 0."""

from typing import Any

import pytest
from fastapi import FastAPI, Request
from flask import Flask, request
from interfaces import call, passed, warns

from ratelimit.web import RateLimit


def in_fastapi(limit: RateLimit, cost: int) -> Any:
    app = FastAPI()
    app.add_middleware(limit.asgi)

    @app.get("/")
    async def chat(request: Request) -> None:
        limit.settle(request, cost)

    return app


def in_flask(limit: RateLimit, cost: int) -> Any:
    app = Flask("app")
    limit.init_app(app)
    app.add_url_rule("/", "chat", lambda: limit.settle(request, cost) or "")
    return app


@pytest.mark.parametrize("build", [in_fastapi, in_flask])
@pytest.mark.parametrize("has_store", [False, True])
def test_a_used_up_budget_denies(build: Any, has_store: bool, tmp_path: Any, caplog: Any) -> None:
    store = {"store": tmp_path.as_uri(), "name": "tokens"} if has_store else {}
    limit = RateLimit("sliding 1000/hour", cost=lambda: 0, **store)
    app = build(limit, 500)
    with warns(caplog):
        assert passed(app) == 2
        assert call(app, peer="192.0.2.2").status == 200
    assert limit.limiter.usage("192.0.2.1")[0].used == 1000


def test_a_limit_whose_free_requests_stay_free_lets_them_pass() -> None:
    limit = RateLimit("sliding 1000/hour", cost=lambda: 0)
    limit.limiter.charge("192.0.2.1", 1000)
    assert passed(in_flask(limit, 0)) == 8
