"""The examples of docs/guides/migrating-python.md limit as the page says, before the migration and after it.

The programs with the other libraries are the `py` blocks of tests/peers/before.md. Each section runs on its own.
"""

import asyncio
import re
import uuid
from types import SimpleNamespace
from typing import Any

import fastapi
import manual
import pytest
from conftest import Redis
from django.core.cache import cache
from django.http import HttpResponse
from django.urls import path
from interfaces import call, django_site, passed
from interpreter import said
from ninja import NinjaAPI, Router, throttling
from rest_framework.authentication import BaseAuthentication
from rest_framework.views import APIView

from ratelimit import Concurrency, Limiter, ManualClock, RateLimitException
from ratelimit.web import RateLimit

PAGE = manual.page("docs/guides/migrating-python.md")
COMMON = manual.page("docs/guides/migrating.md")
NINJA = (manual.ROOT / "examples/migrating/ninja_throttles.py").read_text()
BEFORE, AFTER = "py", "python"
PAGES = {BEFORE: manual.page("tests/peers/before.md"), AFTER: PAGE}
# Other tests run the same page, and memory:// shares counters by name.
OWN_COUNTERS = {"prefix": "migrating"}
before_and_after = pytest.mark.parametrize("fence", [BEFORE, AFTER], ids=["before", "after"])


def run(title: str, fence: str = AFTER) -> dict[str, Any]:
    """Returns the names that a section's blocks define. Their minutes become days, so that no window ends in a test."""
    code = PAGES[fence].section(title).program(fence)
    names = {"__name__": "page"}
    exec(code.replace('/minute"', '/day"').replace('/m"', '/d"'), names)
    return names


@before_and_after
@pytest.mark.filterwarnings("ignore:'asyncio.iscoroutinefunction' is deprecated:DeprecationWarning:slowapi")
def test_slowapi(fence: str) -> None:
    app = run("Coming from slowapi", fence)["service"]
    for url in ("/a", "/b"):
        app.get(url)(lambda: "")
    assert [passed(app, url, times=101) for url in ("/", "/a", "/b")] == [5, 100, 100]


@pytest.mark.parametrize(("is_on_both", "allowed"), [(False, 10), (True, 5)])
def test_after_slowapi_a_mounted_application_needs_no_middleware(is_on_both: bool, allowed: int) -> None:
    page = run("Coming from slowapi")
    default = page["limits"].limit("sliding 10/day", name=uuid.uuid4().hex)
    parent, mounted = fastapi.FastAPI(), fastapi.FastAPI()
    mounted.get("/items")(lambda: "")
    parent.mount("/v1", mounted)
    for app in (parent, mounted) if is_on_both else (parent,):
        app.add_middleware(page["RateLimitMiddleware"], limit=default)
    assert passed(parent, "/v1/items", times=11) == allowed


@pytest.mark.parametrize(("options", "checked"), [({}, 30), ({"roll_back": False}, 20)])
def test_after_slowapi_only_a_limit_without_rollback_counts_guesses(options: dict[str, bool], checked: int) -> None:
    page = run("Coming from slowapi")
    unique = uuid.uuid4().hex
    tokens = []

    def identify(request: fastapi.Request) -> None:
        tokens.append(request.headers["x-token"])
        request.state.user = "ada" if tokens[-1] == "right" else "guest"

    address = page["limits"].limit("sliding 20/day", name=f"address-{unique}", override_defaults=True, **options)
    user = page["limits"].limit("sliding 5/day", name=f"user-{unique}", key=lambda request: request.state.user)
    app = page["service"]
    app.get("/articles", dependencies=[address.fastapi(), fastapi.Depends(identify), user.fastapi()])(lambda: "")
    assert passed(app, "/articles", times=30, lines=[("x-token", b"wrong")]) == 5
    assert len(tokens) == checked
    assert call(app, "/articles", peer="192.0.2.2", lines=[("x-token", b"right")]).status == 200


@before_and_after
def test_flask_limiter(fence: str) -> None:
    page = run("Coming from Flask-Limiter", fence)
    for url in ("/a", "/b"):
        page["shop"].add_url_rule(url, url, lambda: "")
    assert [passed(page["shop"], url, times=101) for url in ("/", "/a", "/b")] == [5, 100, 100]


@pytest.mark.parametrize(("fence", "denial"), [(BEFORE, 403), (AFTER, 429)])
def test_django_ratelimit(fence: str, denial: int, monkeypatch: pytest.MonkeyPatch) -> None:
    # Its windows end at a time that depends on the key.
    monkeypatch.setattr("django_ratelimit.core.time", SimpleNamespace(time=lambda: 0))
    view = run("Coming from django-ratelimit", fence)["search"]
    with django_site("wsgi", [path("", view)], RATELIMIT_DEFAULTS=OWN_COUNTERS) as app:
        assert [call(app).status for _ in range(6)] == [200] * 5 + [denial]
        assert call(app, peer="192.0.2.2").status == 200


class UserFromHeader(BaseAuthentication):
    def authenticate(self, request: Any) -> tuple[Any, None] | None:
        user = SimpleNamespace(pk=42, is_authenticated=True)
        return (user, None) if "x-user" in request.headers else None


@before_and_after
def test_the_throttles_of_rest_framework(fence: str) -> None:
    page = run("Coming from REST framework or Django Ninja throttles", fence)

    class View(APIView):
        authentication_classes = (UserFromHeader,)
        throttle_classes = (page["AnonThrottle"], page["UserThrottle"])

        def get(self, _: Any) -> HttpResponse:
            return HttpResponse()

    with django_site("wsgi", [path("", View.as_view())], RATELIMIT_DEFAULTS=OWN_COUNTERS) as app:
        assert passed(app, times=101) == 100
        assert passed(app, times=1001, lines=[("x-user", b"ada")]) == 1000


def test_a_rate_and_a_cache_key_of_rest_framework() -> None:
    view = PAGE.inline("request.parser_context")
    limit = RateLimit("sliding 100/min", key=eval(f"lambda request: {view}.kwargs['shop']"), clock=ManualClock())

    class View(APIView):
        throttle_classes = (limit.drf,)

        def get(self, _: Any, shop: str) -> HttpResponse:
            return HttpResponse()

    with django_site("wsgi", [path("<shop>", View.as_view())]) as app:
        assert [passed(app, url, times=101) for url in ("/a", "/b")] == [100, 100]
        assert dict(call(app, "/a").headers)["retry-after"] == "60"


@before_and_after
@pytest.mark.parametrize(
    ("url", "has_token", "expected"),
    [
        ("/items/1", True, [200] * 20 + [429] * 2),
        ("/items/invalid", True, [422] * 20 + [429] * 2),
        ("/items/1", False, [401] * 22),
        ("/public", False, [200] * 10 + [429] * 12),
        ("/own", False, [200] * 20 + [429] * 2),
        ("/router/async", False, [200] * 20 + [429] * 2),
        ("/user", True, [200] * 3 + [429] * 19),
    ],
)
def test_the_throttles_of_ninja(fence: str, url: str, has_token: bool, expected: list[int]) -> None:
    if fence == BEFORE:
        guests, auth, user = (eval(old, vars(throttling)) for old in re.findall(r"(?m)^# (\w+RateThrottle.*)", NINJA))
    else:
        names: dict[str, Any] = {"__name__": "example"}
        exec(NINJA, names)
        guests, auth, user = names["guests"], names["authenticated"], names["users"]

    def item(request: Any, number: int) -> int:
        return number

    async def greet(request: Any) -> str:
        return "hello"

    unique = uuid.uuid4().hex
    api = NinjaAPI(urls_namespace=unique, auth=lambda request: request.headers.get("x-token"), throttle=[guests, auth])
    api.get("/items/{number}")(item)
    api.get("/public", auth=None)(lambda request: "")
    api.get("/own", auth=None, throttle=auth)(lambda request: "")
    api.get("/user", throttle=user)(lambda request: "")
    router = Router(auth=None, throttle=auth)
    router.get("/async")(greet)
    api.add_router("/router", router)
    cache.clear()
    with django_site("wsgi", [path("", api.urls)], RATELIMIT_DEFAULTS={"prefix": unique}) as app:
        responses = [call(app, url, lines=[("x-token", b"ada")] if has_token else []) for _ in expected]
        assert [response.status for response in responses] == expected
        assert all(int(dict(each.headers)["retry-after"]) > 3000 for each in responses if each.status == 429)
        assert call(app, url, peer="192.0.2.2", lines=[("x-token", b"bob")]).status != 429


@before_and_after
def test_limits(fence: str) -> None:
    may_search = run("Coming from limits", fence)["may_search"]
    assert [may_search(user) for user in ["ada"] * 11 + ["bob"]] == [True] * 10 + [False, True]


def test_after_pyrate_limiter() -> None:
    may_send_mail = run("Coming from pyrate-limiter")["may_send_mail"]
    assert [may_send_mail() for _ in range(6)] == [True] * 5 + [False]


def test_after_aiolimiter() -> None:
    page = run("Coming from aiolimiter")

    async def call_eleven_times() -> None:
        assert [await page["call_api"]() for _ in range(10)] == ["called"] * 10
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(page["call_api"](), 0.01)

    asyncio.run(call_eleven_times())


def test_the_older_ratelimit() -> None:
    fetch_report = run("Coming from ratelimit")["fetch_report"]
    assert [fetch_report() for _ in range(15)] == ["report"] * 15
    with pytest.raises(RateLimitException):
        fetch_report()


def test_numbers_in_each_call() -> None:
    names: dict[str, Any] = {}
    exec(COMMON.section("Numbers per call").program(AFTER), names)
    assert [names["hit"]("search", "ada", 2, 3600) for _ in range(3)] == [True, True, False]


def test_an_action_with_several_policies_causes_no_warning_after_a_restart(redis: Redis) -> None:
    code = COMMON.section("Numbers per call").program(AFTER).replace("memory://", redis.url)
    assert redis.url in code
    action = uuid.uuid4().hex
    calls = "".join(f"assert hit({action!r}, 'ada', {numbers})\n" for numbers in ("2, 60", "2, 3600", "9, 3600"))
    assert [said(code + calls) for _ in range(2)] == ["", ""]


def permits_per_second(policy: str) -> float:
    """Empties a bucket in each millisecond of two seconds."""
    clock = ManualClock(0)
    limiter = Limiter(policy, clock=clock)
    limiter.allow("all", limiter.remaining("all"))
    permits = 0
    for _ in range(2000):
        clock.advance(1)
        while limiter.allow("all"):
            permits += 1
    return permits / 2


def test_a_fraction_keeps_its_rate_and_a_rounded_interval_does_not() -> None:
    section = COMMON.section("Convert a fractional rate")
    assert [permits_per_second(policy) for policy in section.inlines("bucket ")] == [2.5, 700]
    assert round(permits_per_second(f"bucket 14 + {section.inline('1/')}") / 700, 2) == 1.43
    for rate in (0.5, 2.5, 700):
        assert permits_per_second(eval(section.inline('f"bucket'), {"burst": 14, "per_second": rate})) == rate


@pytest.mark.parametrize(("kind", "limit"), [(Limiter, "1/day"), (Concurrency, 1)])
def test_the_largest_max_waiters(kind: Any, limit: Any) -> None:
    [number] = re.findall(r"up to ([\d,]+)", COMMON.section("What has a bound").text)
    largest = int(number.replace(",", ""))
    kind(limit, max_waiters=largest)
    with pytest.raises(ValueError, match="max_waiters"):
        kind(limit, max_waiters=largest + 1)
