"""The remedies for requests that escape a limit, from docs/guides/recipes.md and concurrency.md."""

from typing import Any

import flask
import pytest
from fastapi import FastAPI
from interfaces import call
from pasted_recipes import Recipe, inline, paste
from pasted_recipes import recipe as recipe
from pydantic import BaseModel
from werkzeug.middleware.dispatcher import DispatcherMiddleware

from ratelimit.web import RateLimit, RateLimitMiddleware

BANNED = "203.0.113.9"


@pytest.mark.parametrize(("is_limit_first", "last_status"), [(True, 429), (False, 401)])
def test_flask_counts_what_a_hook_rejects_only_if_the_limit_comes_first(is_limit_first: bool, last_status: int) -> None:
    app, limit = flask.Flask("shop"), RateLimit("sliding 2/day")
    if is_limit_first:
        limit.init_app(app)
    app.before_request(lambda: flask.abort(401))
    if not is_limit_first:
        limit.init_app(app)
    assert [call(app).status for _ in range(3)] == [401, 401, last_status]


@paste("Ban a client", "Flask")
@pytest.mark.parametrize(("attachment", "status"), [("bans.init_app", 200), ("app.wsgi_app =", 429)])
def test_only_the_wsgi_middleware_bans_a_client_from_another_application(
    recipe: Recipe, attachment: str, status: int
) -> None:
    app = recipe.start(("app.add_middleware(RateLimitMiddleware, limit=bans)", ""))
    admin = flask.Flask("admin")
    admin.get("/")(lambda: "admin")
    app.wsgi_app = DispatcherMiddleware(app.wsgi_app, {"/admin": admin})
    exec(inline(attachment), {"app": app, "bans": recipe["bans"]})
    assert call(app, "/", peer=BANNED).status == 429
    assert [call(app, "/admin/", peer=peer).status for peer in (BANNED, "192.0.2.1")] == [status, 200]


class Upload(BaseModel):
    text: str


@pytest.mark.parametrize("is_on_route", [True, False])
def test_fastapi_reads_a_denied_upload_only_if_the_limit_is_on_the_route(is_on_route: bool) -> None:
    app, limit = FastAPI(), RateLimit("0/day")
    app.add_middleware(RateLimitMiddleware, limit=None if is_on_route else limit)

    @app.post("/upload", dependencies=[limit.fastapi()] if is_on_route else [])
    async def upload(_: Upload) -> None: ...

    received = []

    async def recording(scope: Any, receive: Any, send: Any) -> None:
        async def record() -> Any:
            received.append(await receive())
            return received[-1]

        await app(scope, record, send)

    assert call(recording, "/upload", "POST", body=[b'{"text": "hello"}']).status == 429
    assert bool(received) == is_on_route
