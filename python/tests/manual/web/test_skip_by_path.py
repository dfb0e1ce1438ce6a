"""The `skip` functions of "Skip requests by path" select the same requests under any prefix."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import flask
import pytest
from django.http import HttpResponse
from django.urls import path, reverse
from fastapi import FastAPI, Request, Response
from interfaces import call, django_site, passed
from rest_framework.urlpatterns import format_suffix_patterns
from serving import serve
from starlette._utils import get_route_path
from test_recipes import WEB, Page
from werkzeug import Response as WsgiResponse

import ratelimit
from ratelimit.testing import use_clock
from ratelimit.web import RateLimit, RateLimitMiddleware

pytestmark = pytest.mark.filterwarnings("ignore:The `root_path` parameter is deprecated")

SECTION = "Skip requests by path"
ASGI = "FastAPI, Starlette, plain ASGI"
URLS = ["/static/site.css", "/login"]


@pytest.fixture
def page() -> Iterator[Page]:
    with use_clock(ratelimit.ManualClock()):
        yield Page(WEB, "memory://")


def option(page: Page, framework: str) -> str:
    return page.source.section(SECTION).row(framework)[1].strip("`")


def limit_of(page: Page, framework: str) -> RateLimit:
    return RateLimit("sliding 2/hour", **eval(f"dict({option(page, framework)})", page))


def under(prefix: str, app: Any) -> Any:
    """Passes a prefix as a WSGI server does."""
    return lambda environ, start_response: app(environ | {"SCRIPT_NAME": prefix}, start_response)


@pytest.mark.parametrize("prefix", ["", "/shop"])
def test_flask(page: Page, prefix: str) -> None:
    app = flask.Flask("shop", static_folder=None)
    app.get("/<path:rest>")(lambda rest: "")
    limit_of(page, "Flask").init_app(app)
    assert [passed(under(prefix, app), url) for url in URLS] == [8, 2]


@pytest.mark.parametrize("prefix", ["", "/shop"])
def test_django(page: Page, prefix: str) -> None:
    urls = [path("<path:rest>", lambda request, rest: HttpResponse(request.path))]
    with django_site("wsgi", urls, RATELIMIT=limit_of(page, "Django")) as app:
        try:
            assert [passed(under(prefix, app), url) for url in URLS] == [8, 2]
            assert call(under(prefix, app), URLS[0]).body.decode() == prefix + URLS[0]
        finally:
            call(app)  # Django keeps a thread's script prefix until its next request.


@pytest.mark.parametrize("prefix", ["", "/shop"])
def test_plain_wsgi(page: Page, prefix: str) -> None:
    app = limit_of(page, "plain WSGI").wsgi(WsgiResponse())
    assert [passed(under(prefix, app), url) for url in URLS] == [8, 2]


@pytest.mark.parametrize("has_starlette", [True, False])
@pytest.mark.parametrize("prefix", ["", "/shop"])
def test_plain_asgi(page: Page, prefix: str, has_starlette: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    if not has_starlette:
        monkeypatch.setattr(ratelimit.web.asgi, "starlette_requests", lambda: None)
    given: list[Any] = []

    def key(request: Any) -> Any:
        given.append(request)
        return page["route_path"](request)

    limit = RateLimit("sliding 2/hour", key=key, **eval(f"dict({option(page, ASGI)})", page))
    limited = limit.asgi(Response())

    async def app(scope: Any, receive: Any, send: Any) -> None:
        await limited(scope | {"root_path": prefix}, receive, send)

    assert [passed(app, prefix + url) for url in [*URLS, "/search"]] == [8, 2, 2]
    # Some servers leave the root path out of the path.
    assert [passed(app, url) for url in URLS] == [8, 0]
    assert {(type(each), hasattr(each, "path")) for each in given} == {(Request if has_starlette else dict, False)}


def test_a_reversed_url_of_django_matches_the_path_with_its_prefix(page: Page) -> None:
    urls = [path("login", lambda request: HttpResponse(), name="login")]
    limit = RateLimit("sliding 2/hour", skip=lambda request: request.path != reverse("login"))
    with django_site("wsgi", urls, RATELIMIT=limit) as app:
        try:
            assert passed(under("/shop", app), "/login") == 2
        finally:
            call(app)


@pytest.mark.parametrize("root_path", ["", "/", "/shop", "/stat"])
def test_fastapi_with_its_own_root_path(page: Page, root_path: str) -> None:
    app = FastAPI(root_path=root_path)
    app.add_middleware(RateLimitMiddleware, limit=limit_of(page, ASGI))
    for url in URLS:
        app.get(url)(lambda: "")
    assert [passed(app, url) for url in URLS] == [8, 2]


def test_a_route_that_begins_like_the_root_path_keeps_its_limit(page: Page) -> None:
    app = FastAPI(root_path="/api")
    limit = RateLimit("sliding 2/hour", skip=lambda request: page["route_path"](request) != "/api-keys")
    app.add_middleware(RateLimitMiddleware, limit=limit)
    for url in ("/api-keys", "/other"):
        app.get(url)(lambda: "")
    assert [passed(app, url) for url in ("/other", "/api-keys", "/api/api-keys")] == [8, 2, 0]


def test_the_path_inside_a_mounted_application(page: Page) -> None:
    app, mounted = FastAPI(), FastAPI()
    mounted.add_middleware(RateLimitMiddleware, limit=limit_of(page, ASGI))
    mounted.get("/{rest:path}")(lambda: "")
    app.mount("/shop", mounted)
    assert [passed(app, f"/shop{url}") for url in URLS] == [8, 2]


def test_the_function_returns_the_path_that_starlette_routes_by(page: Page) -> None:
    for root in ({}, *({"root_path": value} for value in ("", "/", "/api", "/api/"))):
        for url in ("/", "//login", "/login", "/api", "/api/", "/api-keys", "/api/api", "/api//login"):
            scope = {"type": "http", "path": url, **root}
            assert page["route_path"](Request(scope)) == get_route_path(scope), scope


def test_a_line_break_after_the_path_does_not_escape_its_limit(page: Page) -> None:
    app = FastAPI()
    limit = RateLimit("sliding 2/hour", skip=lambda request: page["route_path"](request) != "/login")
    app.add_middleware(RateLimitMiddleware, limit=limit)
    app.get("/login")(lambda: "")
    assert passed(app, "/login") == 2
    # If it were skipped, an older Starlette would run the route, and a newer one would respond with 404.
    assert call(app, "/login\n").status == 429


def test_a_limit_on_a_view_of_flask_covers_a_trailing_slash() -> None:
    app = flask.Flask("shop")
    view = RateLimit("sliding 2/hour").flask(lambda: "")
    app.add_url_rule("/login", "login", view, strict_slashes=False)
    assert [passed(app, url) for url in ("/login/", "/login")] == [2, 0]


def test_a_doubled_slash_reaches_a_view_past_a_skip_for_all_other_paths() -> None:
    app = flask.Flask("shop")
    app.get("/login")(lambda: "")
    limited = RateLimit("sliding 2/hour", skip=lambda environ: environ["PATH_INFO"] != "/login").wsgi(app)
    assert [passed(limited, url) for url in ("/login", "//login")] == [2, 8]


def test_a_limit_on_a_view_of_django_covers_a_format_suffix() -> None:
    view = RateLimit("sliding 2/hour").django(lambda request, **suffix: HttpResponse())
    with django_site("wsgi", format_suffix_patterns([path("login", view)])) as app:
        assert [passed(app, url) for url in ("/login.json", "/login")] == [2, 0]


SERVICE = """
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.http import HttpResponse
from django.urls import path
from fastapi import FastAPI, Response
from ratelimit.web import RateLimit, RateLimitMiddleware

{function}

fastapi = FastAPI()
fastapi.add_middleware(RateLimitMiddleware, limit=RateLimit("sliding 2/day", {fastapi}))
fastapi.get("/{{rest:path}}")(lambda: "")

urlpatterns = [path("<path:rest>", lambda request, rest: HttpResponse())]
settings.configure(
    ROOT_URLCONF=__name__,
    MIDDLEWARE=["ratelimit.web.django.RateLimitMiddleware"],
    RATELIMIT=RateLimit("sliding 2/day", {django}),
)
applications = {{
    b"django": get_asgi_application(),
    b"plain": RateLimit("sliding 2/day", {plain}).asgi(Response()),
}}


async def app(scope, receive, send):
    await applications.get(scope["query_string"], fastapi)(scope, receive, send)
"""


def test_asgi_applications_under_the_root_path_of_uvicorn(page: Page, tmp_path: Path) -> None:
    function = page.source.section(SECTION).block("python")
    options = {"fastapi": option(page, ASGI), "plain": option(page, ASGI), "django": option(page, "Django")}
    (tmp_path / "service.py").write_text(SERVICE.format(function=function, **options))
    command = ["uvicorn", "service:app", "--port=PORT", "--root-path=/shop", "--lifespan=off"]
    with serve(command, ready=URLS[0], folder=tmp_path) as server:
        for framework in options:
            statuses = [[server.ask(f"{url}?{framework}").status for _ in range(3)] for url in URLS]
            assert statuses == [[200, 200, 200], [200, 200, 429]], framework


WSGI_SERVICE = """
from ratelimit.web import RateLimit
from werkzeug import Response

app = RateLimit("sliding 2/day", {option}).wsgi(Response())
"""


def test_plain_wsgi_under_the_script_name_of_gunicorn(page: Page, tmp_path: Path) -> None:
    (tmp_path / "service.py").write_text(WSGI_SERVICE.format(option=option(page, "plain WSGI")))
    command = ["gunicorn", "service:app", "--bind=127.0.0.1:PORT", "--no-control-socket", "--env=SCRIPT_NAME=/shop"]
    with serve(command, ready=f"/shop{URLS[0]}", folder=tmp_path) as server:
        statuses = [[server.ask(f"/shop{url}").status for _ in range(3)] for url in URLS]
        assert statuses == [[200, 200, 200], [200, 200, 429]]
