"""Each recipe of docs/languages/python-web.md does what the page says, in FastAPI, Flask and Django."""

import importlib
import json
import sys
import uuid
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import flask
import pytest
from conftest import Redis
from django.http import HttpResponse
from django.urls import path
from fastapi import Depends, FastAPI, HTTPException, Request
from fastapi.responses import PlainTextResponse
from fastapi.testclient import TestClient
from interfaces import call, django_site, passed
from rest_framework.authentication import BaseAuthentication
from rest_framework.views import APIView
from test_recipes import FENCE, WEB, Page

import ratelimit
from ratelimit.testing import limits_off, use_clock
from ratelimit.web import Limits, RateLimit, RateLimitMiddleware, by_ip

Handler = Callable[[Any], object]
USER_IDS = {"fastapi": "request.state.user_id", "flask": "g.user_id", "django": "request.user.pk"}


def user_of(request: Any) -> int | None:
    return int(request.headers.get("x-user", 0)) or None


def authenticate_in_django(get_response: Callable[[Any], Any]) -> Callable[[Any], Any]:
    def middleware(request: Any) -> Any:
        request.user = SimpleNamespace(pk=user_of(request))
        return get_response(request)

    return middleware


class Site:
    """Serves a route behind authentication and limits, in one framework."""

    def __init__(self, framework: str, page: Page, stack: ExitStack) -> None:
        self.framework, self.page, self._stack = framework, page, stack
        # The reader replaces the body of this function with the entry in the page's table.
        page["g"] = flask.g
        page["user_id"].__code__ = page.inline(USER_IDS[framework], "lambda request: {}").__code__

    def serve(self, *names: str, handler: Handler = lambda _: "") -> Any:
        """Returns an application whose route `/` has the page's limits of these names, outermost first."""
        return getattr(self, f"_{self.framework}")([self.page[name] for name in names], handler)

    def _fastapi(self, limits: list[RateLimit], handler: Handler) -> Any:
        async def authenticate(request: Request) -> None:
            request.state.user_id = user_of(request)

        app = FastAPI()
        app.add_middleware(RateLimitMiddleware)

        @app.get("/", dependencies=[Depends(authenticate), *(limit.fastapi() for limit in limits)])
        async def view(request: Request) -> PlainTextResponse:
            return PlainTextResponse(str(handler(request)))

        return app

    def _flask(self, limits: list[RateLimit], handler: Handler) -> Any:
        app = flask.Flask("shop")
        app.before_request(lambda: setattr(flask.g, "user_id", user_of(flask.request)))
        view: Any = lambda: str(handler(flask.request))  # noqa: E731
        for limit in reversed(limits):
            view = limit.flask(view)
        app.get("/")(view)
        return app

    def _django(self, limits: list[RateLimit], handler: Handler) -> Any:
        view: Any = lambda request: HttpResponse(str(handler(request)))  # noqa: E731
        for limit in reversed(limits):
            view = limit.django(view)
        middleware = [f"{__name__}.authenticate_in_django", *self.page["MIDDLEWARE"]]
        return self._stack.enter_context(django_site("wsgi", [path("", view)], MIDDLEWARE=middleware))


@pytest.fixture
def page(redis: Redis) -> Iterator[Page]:
    with use_clock(ratelimit.ManualClock()):
        yield Page(WEB, redis.url)


@pytest.fixture(params=USER_IDS)
def site(request: pytest.FixtureRequest, page: Page) -> Iterator[Site]:
    with ExitStack() as stack:
        yield Site(request.param, page, stack)


def via_proxy(forwarded_for: str, user: int = 0) -> Any:
    """Returns the arguments of a request that arrives through a proxy."""
    return {"peer": "10.0.0.1", "lines": [("x-forwarded-for", forwarded_for.encode()), ("x-user", b"%d" % user)]}


def test_workers_share_a_limit(site: Site, redis: Redis) -> None:
    site.page["across_workers"].limiter.reset("192.0.2.80")
    other_worker = Page(WEB, redis.url)["across_workers"].asgi(PlainTextResponse())
    assert passed(other_worker, times=97, peer="192.0.2.80") == 97
    assert passed(site.serve("across_workers"), peer="192.0.2.80") == 3


@pytest.mark.parametrize("name", ["behind_one_proxy", "behind_a_network"])
def test_proxies(site: Site, name: str) -> None:
    app, chains = site.serve(name), ["192.0.2.6, 203.0.113.9", "203.0.113.8"]
    assert passed(app, times=101, **via_proxy("203.0.113.9")) == 100
    assert [call(app, **via_proxy(chain)).status for chain in chains] == [429, 200]


def test_finding_the_number_of_proxies(site: Site) -> None:
    app, chain = site.serve(handler=site.page["proxy_report"]), "192.0.2.99, 203.0.113.9, 198.51.100.4"
    assert f"```text\n{call(app, **via_proxy(chain)).body.decode()}\n```" in site.page.text
    for count, key in [(2, b"203.0.113.9"), (3, b"192.0.2.99")]:
        site.page["client_ip"] = by_ip(trusted_proxies=count)
        assert call(app, **via_proxy(chain)).body.startswith(b"key: %s," % key)


def test_users_and_guests(site: Site) -> None:
    app = site.serve("per_user")
    assert [passed(app, times=21, **via_proxy(address)) for address in ("203.0.113.1", "203.0.113.2")] == [20, 20]
    assert passed(app, times=101, **via_proxy("203.0.113.1", user=42)) == 100
    assert [call(app, **via_proxy("203.0.113.3", user)).status for user in (42, 43)] == [429, 200]


def test_the_denied_requests_of_a_guest_count_for_its_address(site: Site) -> None:
    assert passed(site.serve("per_address", "per_user"), times=25, **via_proxy("203.0.113.1")) == 20
    assert site.page["per_address"].limiter.remaining("203.0.113.1") == 275


def test_users_with_the_tokens_of_rest_framework(page: Page) -> None:
    class Tokens(BaseAuthentication):
        def authenticate(self, request: Any) -> Any:
            return (SimpleNamespace(pk=user), None) if (user := user_of(request)) else None

    Site("django", page, ExitStack())
    members = {"authentication_classes": [Tokens], "throttle_classes": [page.inline("per_user.drf")]}
    view: Any = type("Api", (APIView,), members | {"get": lambda *_: HttpResponse()})
    with django_site("wsgi", [path("", view.as_view())]) as app:
        assert [passed(app, times=22, **via_proxy("203.0.113.1", user)) for user in (0, 42)] == [20, 22]


def test_a_list_with_a_missing_part_leaves_guests_unlimited(site: Site) -> None:
    site.page["listed"] = site.page.with_option("key=[client_ip")
    app = site.serve("listed")
    assert [passed(app, **via_proxy("203.0.113.1", user)) for user in (0, 42)] == [8, 2]


def test_api_keys(site: Site) -> None:
    app = site.serve("per_api_key")
    site.page["per_api_key"].limiter.charge("a", 997)
    assert [passed(app, lines=[("x-api-key", key)]) for key in (b"a", b"b")] == [3, 8]
    assert call(app).status == 403


def test_one_total(site: Site) -> None:
    app = site.serve("each_client", "all_clients")
    assert [passed(app, **via_proxy(f"203.0.113.{number}")) for number in range(5)] == [3, 3, 3, 1, 0]
    assert site.page["each_client"].limiter.remaining("203.0.113.4") == 3


def test_an_allowlist(site: Site) -> None:
    app = site.serve("visitors")
    for chain in ("203.0.113.7", "2001:db8:1:2::7"):
        assert passed(app, times=21, **via_proxy(chain)) == 21
    for chain in ("203.0.113.7, 198.51.100.1", "2001:db8:2::7", "nonsense"):
        assert passed(app, times=21, **via_proxy(chain)) == 20
    assert passed(app, times=21, peer=None) == 20


def test_a_limit_that_changes_at_runtime_keeps_its_counts(site: Site) -> None:
    app = site.serve("dynamic")
    assert passed(app, times=6) == 6
    site.page["flags"]["search"] = 5
    assert call(app).status == 429


def test_static_files(page: Page, tmp_path: Path) -> None:
    (tmp_path / "site.css").write_text("")
    skips = [page.inline(f"skip=lambda request: request.{name}", "dict({})") for name in ("path", "scope")]
    for options, count in [({}, 2), ({"per_route": True}, 8), (skips[0], 8)]:
        app = flask.Flask("shop", static_folder=tmp_path, static_url_path="/static")
        RateLimit("sliding 2/hour", **options).init_app(app)
        statuses = [app.test_client().get("/static/site.css", buffered=True).status_code for _ in range(8)]
        assert statuses.count(200) == count
    limited = RateLimit("sliding 2/hour", **skips[1]).asgi(PlainTextResponse())
    assert [passed(limited, url) for url in ("/static/site.css", "/")] == [8, 2]


def test_websocket_messages(page: Page) -> None:
    replies = []
    for _ in range(3):
        with TestClient(page["app"]).websocket_connect("/chat") as socket:
            socket.send_text("hello")
            replies.append(socket.receive_text())
    assert replies == ["hello", "hello", "slow down"]


def test_requests_that_end_before_their_limit(page: Page) -> None:
    def check_token(request: Request) -> None:
        if "x-token" not in request.headers:
            raise HTTPException(401)

    api, token = page["api"], [("x-token", b"valid")]
    api.get("/private", dependencies=[Depends(check_token), page["generous"].fastapi()])(lambda: "")
    assert passed(api, "/private", times=12, lines=token) == 12
    assert [call(api, "/private").status for _ in range(11)] == [401] * 10 + [429]
    assert call(api, "/private", lines=token).status == 429


VIEWS = {
    "fastapi": """
from fastapi import APIRouter
router = APIRouter()
@router.post("/signup", dependencies=[signup.fastapi()])
def view(): return ""
""",
    "flask": """
from flask import Blueprint
router = Blueprint(__name__.replace(".", "_"), __name__)
@router.post("/signup")
@signup.flask
def view(): return ""
""",
    "django": """
from django.http import HttpResponse
@signup.django
def view(request): return HttpResponse()
""",
}


def test_limits_in_several_files(site: Site, redis: Redis, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    [shared_file] = [block for block in FENCE.findall(site.page.text) if block.startswith("# shop/limits.py")]
    if site.framework == "django":
        group = next(line for line in shared_file.splitlines() if line.startswith("limits = "))
        shared_file = shared_file.replace(group, "from ratelimit.web.django import limits")
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop/limits.py").write_text(shared_file)
    for name in ("a", "b"):
        (tmp_path / f"shop/{name}.py").write_text(site.page.inline("from shop", "{!r}") + VIEWS[site.framework])
    monkeypatch.syspath_prepend(tmp_path)
    modules = {name: importlib.import_module(f"shop.{name}") for name in ("a", "b")}
    for name in ("shop", "shop.limits", "shop.a", "shop.b"):
        del sys.modules[name]

    limits, prefix = modules["a"].limits, uuid.uuid4().hex
    with ExitStack() as stack:
        app: Any
        if site.framework == "fastapi":
            app = FastAPI()
            for name, module in modules.items():
                app.include_router(module.router, prefix=f"/{name}")
            limits.configure(store=redis.url, prefix=prefix)
        elif site.framework == "flask":
            app = flask.Flask("shop")
            app.config.update(RATELIMIT_STORAGE_URI=redis.url, RATELIMIT_KEY_PREFIX=prefix)
            limits.init_app(app)
            for name, module in modules.items():
                app.register_blueprint(module.router, url_prefix=f"/{name}")
        else:
            urls = [path(f"{name}/signup", module.view) for name, module in modules.items()]
            settings = {"store": redis.url, "prefix": prefix}
            app = stack.enter_context(django_site("wsgi", urls, RATELIMIT_DEFAULTS=settings))
        assert [passed(app, f"/{name}/signup", "POST", times=3) for name in modules] == [3, 2]
    assert ratelimit.shared("sliding 5/hour", name=f"{prefix}.signup", store=redis.url).remaining("192.0.2.1") == 0


def test_one_configuration(page: Page, redis: Redis) -> None:
    mails = ratelimit.shared("sliding 3/hour", name="staging.mail", store=redis.url)
    mails.reset(42)
    assert [page["may_send_mail"](42) for _ in range(4)] == [True, True, True, False]
    assert mails.remaining(42) == 0
    page["limits"].enabled = False
    assert page["may_send_mail"](42)


def test_a_custom_body(site: Site) -> None:
    app = site.serve("polite")
    assert passed(app) == 5
    denied = call(app)
    assert (json.loads(denied.body), dict(denied.headers)["retry-after"]) == ({"wait": 60.0}, "60")


def test_an_exception_handler_of_fastapi(page: Page) -> None:
    page.inline("@app.exception_handler")(lambda _, error: PlainTextResponse(str(error.retry_after), 429))
    assert passed(page["app"], "/reports", "POST") == 5
    assert float(call(page["app"], "/reports", "POST").body) == 60


@pytest.mark.parametrize("is_in_group", [False, True])
def test_logging_denials(site: Site, caplog: pytest.LogCaptureFixture, is_in_group: bool) -> None:
    if is_in_group:
        group: Limits = site.page.inline("Limits(on_denied")
        site.page["logged"] = group.limit("sliding 5/minute", name=uuid.uuid4().hex, key=site.page["client_ip"])
    app = site.serve("logged")
    assert passed(app, times=5, **via_proxy("203.0.113.9")) == 5
    caplog.clear()
    denied = call(app, **via_proxy("203.0.113.9"))
    assert (denied.status, json.loads(denied.body)["status"]) == (429, 429)
    lines = [record.getMessage() for record in caplog.records if record.name in ("shop", "ratelimit")]
    assert lines == [site.page.inline("denied 203", "{!r}")]


def test_one_notification_for_each_client(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    app = site.serve("notified")
    assert [passed(app, **via_proxy(address)) for address in ("203.0.113.1", "203.0.113.2")] == [5, 5]
    assert [record.name for record in caplog.records].count("shop") == 2


def test_the_remaining_requests(site: Site) -> None:
    app = site.serve("behind_one_proxy", "reports", handler=site.page["remaining"])
    assert call(app).body == b"4"
    with limits_off():
        assert call(app).body == b"None"


def test_no_remaining_requests_are_shown_while_the_store_is_down(site: Site) -> None:
    def fail(*_: object) -> int:
        raise ConnectionError

    site.page["open"] = RateLimit("5/day", name="open", store=fail)
    answer = call(site.serve("open", handler=site.page["remaining"]))
    assert (answer.status, answer.body) == (200, b"None")


def test_a_reset_in_the_handler(site: Site) -> None:
    codes = iter(["0"] * 4 + ["314159"] + ["0"] * 5)
    app = site.serve("attempts", handler=lambda request: site.page["confirm"](request, next(codes)))
    assert passed(app, times=11, **via_proxy("203.0.113.1", user=42)) == 10


def test_a_reset_from_elsewhere(site: Site) -> None:
    app = site.serve("exports")
    for _ in range(2):
        site.page["restore_exports"](42)
        assert passed(app, **via_proxy("203.0.113.1", user=42)) == 3


def test_settling(site: Site) -> None:
    app, limiter = site.serve("tokens", handler=site.page["complete"]), site.page["tokens"].limiter
    assert (call(app).status, limiter.remaining("192.0.2.1")) == (200, 60_000 - 3)
    limiter.charge("192.0.2.1", 56_000)
    assert call(app).status == 429


def test_a_concurrency_limit(site: Site) -> None:
    app, jobs = site.serve("downloads"), site.page["downloads"].limiter
    # These places stand for requests in flight.
    with jobs.hold("192.0.2.1"):
        assert passed(app, times=3) == 3
        with jobs.hold("192.0.2.1"):
            assert [call(app, peer=peer).status for peer in ("192.0.2.1", "192.0.2.2")] == [429, 200]
