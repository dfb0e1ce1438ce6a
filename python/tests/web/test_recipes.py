"""The web recipes of the manual refuse the requests that they should. The code is read from the pages."""

import functools
import re
from collections import ChainMap
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from conftest import Redis
from django.core.management import call_command
from django.http import HttpResponse
from django.test import Client
from django.urls import path
from fastapi import FastAPI, Request, Response
from flask import Blueprint
from interfaces import INTERFACES, call, django_site, passed
from interfaces import Request as Sent
from rest_framework.views import APIView
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.routing import Route

import ratelimit.web
from ratelimit.web import RateLimit, _limiters

ROOT = Path(__file__).parents[3]
FENCE = re.compile(r"^```python\n(.*?)^```$", re.MULTILINE | re.DOTALL)
PAGES = [
    text for page in sorted(ROOT.glob("docs/**/*.md")) if "from ratelimit.web" in (text := page.read_text("utf-8"))
]
TEXT = "\n".join(PAGES)


class Page(dict[str, Any]):
    """The names that the pages define. A page runs when one of its names is first used."""

    def __init__(self, redis_url: str) -> None:
        self.programs = ["\n".join(FENCE.findall(text)).replace("redis://localhost:6379", redis_url) for text in PAGES]

    def __missing__(self, name: str) -> Any:
        for program in self.programs:
            if re.search(rf"^({name} =|(def|class) {name}\()", program, re.MULTILINE):
                defined: dict[str, Any] = {"__name__": "page"}
                exec(program, defined)
                self.update(defined)
                return self[name]
        raise KeyError(name)

    def inline(self, start: str, around: str = "{}", **names: Any) -> Any:
        """Evaluates the code in a sentence or a table that begins so."""
        [code] = set(re.findall(f"`({re.escape(start)}[^`]*)`", TEXT))
        return eval(around.format(code.replace("…", '"/", view')), vars(ratelimit.web) | names, ChainMap(names, self))

    def with_option(self, start: str) -> Any:
        return self.inline(start, 'RateLimit("2/hour", {})')


@pytest.fixture
def page(redis: Redis, monkeypatch: pytest.MonkeyPatch) -> Any:
    """Runs the pages with the stores of the test, and a time in memory that stands still."""
    make = _limiters.Limiters.make

    def make_still(self: Any, policies: Any, suffix: str = "") -> Any:
        if "store" in self.options:
            return make(self, "sliding " + policies.removeprefix("sliding "), suffix)
        return ratelimit.Limiter(policies, **{"clock": ratelimit.ManualClock(), **self.options})

    monkeypatch.setattr(_limiters.Limiters, "make", make_still)
    return Page(redis.url)


@pytest.mark.parametrize(("app", "method", "url", "allowed"), [
    ("app", "GET", "/openapi.json", 100),
    ("app", "POST", "/reports", 5),
    ("web", "GET", "/search", 5),
    ("web", "GET", "/quota", 100),
    ("asgi_app", "GET", "/", 100),
    ("wsgi_app", "GET", "/", 100),
    ("api", "GET", "/items/1", 10),
    ("api", "GET", "/feed", 60),
    ("service", "GET", "/", 5),
    ("shop", "GET", "/", 5),
])  # fmt: skip
def test_an_application_allows_its_limit(page: Page, app: str, method: str, url: str, allowed: int) -> None:
    assert passed(page[app], url, method, allowed + 2) == allowed


def test_defaults_count_as_in_other_limiters(page: Page) -> None:
    group = Blueprint("group", "group")
    page.inline('RateLimit("5/minute", per_route', blueprint=group)
    for url in ("/a", "/b"):
        page["service"].get(url)(lambda: "")
        page["shop"].add_url_rule(url, url, lambda: "")
        group.add_url_rule(url, url, lambda: "")
    page["shop"].register_blueprint(group, url_prefix="/group")
    assert [passed(page[app], url, times=101) for app in ("service", "shop") for url in ("/a", "/b")] == [100] * 4
    assert [passed(page["shop"], url) for url in ("/group/a", "/group/b")] == [5, 5]
    assert passed(page["api"], "/health", times=12) == 12


def test_a_route_of_starlette(page: Page) -> None:
    route = page.inline("Route(", Route=Route, Middleware=Middleware, view=lambda _: Response())
    assert passed(Starlette(routes=[route])) == 5


def logged_in(limit: RateLimit, **state: Any) -> Any:
    """Returns an application whose authentication has found this user."""
    limited = limit.asgi(Response())

    async def app(scope: Any, receive: Any, send: Any) -> None:
        await limited({**scope, "state": state}, receive, send)

    return app


@pytest.mark.parametrize(("name", "user", "allowed"), [
    ("by_user", "ada", [1000, 0, 0]),
    ("by_user_and_address", "ada", [20, 0, 20]),
    ("by_user_or_address", "ada", [20, 0, 0]),
    ("by_user_or_address", None, [20, 0, 20]),
    ("by_plan", "ada", [10, 0, 0]),
])  # fmt: skip
def test_keys(page: Page, name: str, user: str | None, allowed: list[int]) -> None:
    app, peers = logged_in(page[name], user=user, plan="free"), ["2001:db8::1", "2001:db8::2", "192.0.2.1"]
    assert [passed(app, times=count + 1, peer=peer) for count, peer in zip(allowed, peers, strict=True)] == allowed
    assert call(logged_in(page[name], user="bob", plan="free")).status == 200


def test_plans(page: Page) -> None:
    apps = [logged_in(page["by_plan"], user="ada", plan=plan) for plan in ("paid", "staff")]
    assert [passed(app, times=1001) for app in apps] == [1000, 1001]


@pytest.mark.parametrize("name", ["behind_one_proxy", "behind_a_network"])
def test_proxies(page: Page, name: str) -> None:
    ask = functools.partial(passed, page[name].asgi(Response()), times=101, peer="10.0.0.1")
    chains = [b"203.0.113.9", b"192.0.2.6, 203.0.113.9", b"203.0.113.8"]
    assert [ask(lines=[("x-forwarded-for", chain)]) for chain in chains] == [100, 0, 100]


@pytest.mark.parametrize("is_shared", [False, True])
def test_the_service_of_the_readme(redis: Redis, monkeypatch: pytest.MonkeyPatch, is_shared: bool) -> None:
    monkeypatch.setenv("LIMITS", redis.url if is_shared else "memory://")
    names: dict[str, Any] = {}
    exec(*FENCE.findall((ROOT / "README.md").read_text("utf-8")), names)
    assert passed(names["app"], "/openapi.json", times=101, peer="192.0.2.77") == 100
    other_worker = ratelimit.shared("sliding 100/minute", name="api", store=redis.url)
    assert other_worker.remaining("192.0.2.77") == (0 if is_shared else 100)


def test_a_changed_plan_keeps_the_counts(page: Page) -> None:
    apps = [logged_in(page["by_customer"], user="ada", limits=f"sliding {limit}/day") for limit in (3, 2, 5)]
    assert [passed(app) for app in apps] == [3, 0, 2]


def test_own_answers(page: Page) -> None:
    polite = page["polite"].asgi(Response())
    assert (passed(polite), call(polite).body) == (5, b'{"wait": 60.0}')
    assert (passed(page["web"], "/search"), call(page["web"], "/search").body) == (5, b"Come back in 1 s")
    assert call(page["web"], "/quota").body == b'{"remaining":94}\n'
    page["app"].get("/guarded")(ratelimit.limit("sliding 2/hour")(lambda: ""))
    assert passed(page["app"], "/guarded") == 2


def test_a_reset_and_a_clock(page: Page) -> None:
    tested = page["tested"].asgi(Response())
    for _ in range(2):
        assert (passed(page["app"], "/reports", "POST", peer="203.0.113.9"), passed(tested)) == (5, 1)
        page.inline("reports.limiter.reset")
        page["clock"].advance(60_000)


@pytest.mark.parametrize("interface", INTERFACES)
@pytest.mark.parametrize(("option", "right", "wrong"), [
    ("refund_if=lambda status: status <", 200, 401),
    ("refund_if=lambda status: status ==", 200, 401),
    ("refund_if=[", 302, 200),
])  # fmt: skip
def test_only_failed_logins_count(page: Page, interface: str, option: str, right: int, wrong: int) -> None:
    limit, sent = page.with_option(option), [right] * 3 + [wrong] * 3
    assert [INTERFACES[interface]([limit], Sent(status=status)).status for status in sent] == [*sent[:5], 429]


def test_a_login_that_always_redirects(page: Page) -> None:
    client, passwords = page["site"].test_client(), ["correct horse"] * 6 + ["wrong"] * 6
    assert [client.post("/login", data={"password": word}).status_code for word in passwords] == [302] * 11 + [429]


@pytest.fixture(scope="module")
def ada() -> Iterator[Any]:
    from django.contrib.auth.models import User

    call_command("migrate", verbosity=0)
    user = User.objects.create_user("ada", password="right")
    yield user
    user.delete()


def test_the_login_view_of_django(page: Page, ada: Any) -> None:
    from django.contrib.auth.views import LoginView

    with django_site("wsgi", [page.inline('path("login/', path=path, LoginView=LoginView)]) as app:
        forms = [{"username": "ada", "password": word} for word in ["right"] * 6 + ["wrong"] * 6]
        assert [Client().post("/login/", form).status_code for form in forms] == [302] * 6 + [200] * 5 + [429]
        assert call(app, "/login/").status == 200


def test_a_lockout(page: Page, ada: Any) -> None:
    from django.contrib.auth.views import LoginView

    with django_site("wsgi", [path("", page["locking"].django(LoginView.as_view()))]):
        answers = [Client().post("/", {"username": "ada", "password": word}) for word in ["right", *"abcde", "right"]]
    assert [answer.status_code for answer in answers] == [302, *[200] * 5, 429]
    assert answers[-1].headers["retry-after"] == "900"


def hello(_: Any) -> HttpResponse:
    return HttpResponse()


@pytest.mark.parametrize("server", ["wsgi", "asgi"])
def test_the_views_of_django(page: Page, server: str) -> None:
    api = type("Api", (APIView,), page.inline("throttle_classes", "dict({})") | {"post": staticmethod(hello)})
    views = [page["send_message"], page["Feedback"].as_view(), api.as_view(), page["view"], hello]
    views += [page.with_option(option).django(hello) for option in ("skip=lambda", "key=by_header")]
    urls = [path(str(number), view) for number, view in enumerate(views)]
    with django_site(server, urls, MIDDLEWARE=page["MIDDLEWARE"], RATELIMIT=page["RATELIMIT"]) as app:
        for number, allowed in enumerate([3, 3, 3, 5, 100, 2, 2]):
            client: Any = {"peer": f"192.0.2.{number}", "lines": [("x-api-key", b"a")]}
            assert passed(app, f"/{number}", "POST", allowed + 1, **client) == allowed
        assert call(app, "/5", peer="192.0.2.5").status == 200
    with django_site(server, urls, RATELIMIT=page.inline('{"limit"')) as app:
        assert passed(app, "/4", times=101) == 100


@pytest.mark.parametrize("server", ["wsgi", "asgi"])
def test_the_user_or_the_address_in_django(page: Page, server: str, ada: Any) -> None:
    with django_site(server, [path("", hello)], RATELIMIT=page.with_option("key=lambda request: str(")) as app:
        client = Client()
        client.force_login(ada)
        session = [("cookie", f"sessionid={client.cookies['sessionid'].value}".encode())]
        assert [passed(app, lines=session), passed(app, lines=session, peer="192.0.2.2"), passed(app)] == [2, 0, 2]


def test_a_view_sees_the_refusal_of_a_dry_run(page: Page) -> None:
    app = FastAPI()

    @app.get("/", dependencies=[page.with_option("dry_run=True").fastapi()])
    async def view(request: Request) -> Any:
        return page.inline("not all(", request=request)

    assert [call(app).body for _ in range(3)] == [b"false", b"false", b"true"]
