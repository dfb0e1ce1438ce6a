"""A response that the application sends to many clients keeps its headers, and each client gets its own items."""

import json
import pickle
from concurrent.futures import ThreadPoolExecutor
from threading import Barrier

import flask
import pytest
from django.http import HttpResponse, StreamingHttpResponse
from django.template.response import SimpleTemplateResponse
from django.test import RequestFactory
from django.urls import path
from fastapi import FastAPI, Response
from interfaces import call, django_site
from werkzeug.datastructures import Headers

from ratelimit import Concurrency, ManualClock
from ratelimit.web import RateLimit, RateLimitMiddleware, by_ip

UPSTREAM = '"upstream";r=7'


def limit_with_costs():
    return RateLimit("9/minute", cost=lambda request: int(by_ip(request)[-1]), fields="legacy", clock=ManualClock())


def assert_own_items(app, client, theirs=()):
    headers = call(app, peer=f"192.0.2.{client}").headers
    left = 9 - client
    items = [f'"default";a={left};w=60;r={left};t=60', *theirs]
    assert [value for name, value in headers if name == "ratelimit"] == [", ".join(items)]
    assert [value for name, value in headers if name == "x-ratelimit-remaining"] == [str(left)]


@pytest.mark.parametrize("headers", [{}, {"RateLimit": UPSTREAM}])
@pytest.mark.parametrize("kind", ["flask", "django", "fastapi", "wsgi"])
def test_a_constant_response_stays_as_it_is(kind, headers):
    limit = limit_with_costs()
    response = {"django": HttpResponse, "fastapi": Response}.get(kind, flask.Response)("ok", headers=headers)
    before, listed = list(response.headers.items()), list(response.headers.items())

    def wsgi(_, start_response):
        start_response("200 OK", listed)
        return []

    with django_site("wsgi", [path("", limit.django(lambda _: response))]) as site:
        apps = {"django": site, "flask": flask.Flask("app"), "fastapi": FastAPI(), "wsgi": limit.wsgi(wsgi)}
        apps["flask"].get("/")(limit.flask(lambda: response))
        apps["fastapi"].get("/", dependencies=[limit.fastapi()])(lambda: response)
        apps["fastapi"].add_middleware(RateLimitMiddleware)
        for client in (1, 2, 3):
            assert_own_items(apps[kind], client, headers.values())
    assert list(response.headers.items()) == listed == before


@pytest.mark.parametrize("kind", ["flask", "django"])
def test_threads_that_hold_one_response_get_their_own_items(kind):
    limit, barrier = limit_with_costs(), Barrier(3, timeout=60)
    response = HttpResponse() if kind == "django" else flask.Response()

    def meet(with_headers):
        barrier.wait()
        return with_headers

    app, view = flask.Flask("app"), limit.django(lambda _: response)
    app.get("/")(limit.flask(lambda: response))
    app.after_request(meet)
    urls = [path("", lambda request: meet(view(request)))]
    with django_site("wsgi", urls, MIDDLEWARE=[]) as site, ThreadPoolExecutor(3) as pool:
        list(pool.map(assert_own_items, [site if kind == "django" else app] * 3, (1, 2, 3)))


def test_a_flask_cache_that_stores_our_headers_does_not_collect_them():
    app = flask.Flask("app")
    cache = [pickle.dumps(flask.Response(headers={"RateLimit": UPSTREAM}))]
    app.get("/")(limit_with_costs().flask(lambda: pickle.loads(cache[-1])))

    @app.after_request
    def store(response):
        cache.append(pickle.dumps(response))
        return response

    for client in (1, 2, 3):
        assert_own_items(app, client, [UPSTREAM])


def test_the_hook_of_a_flask_view_can_change_the_response_that_the_view_holds():
    app = flask.Flask("app")

    @app.get("/")
    @limit_with_costs().flask
    def view():
        response = flask.Response()

        @flask.after_this_request
        def set_cookie(given):
            response.set_cookie("seen", "1")
            return given

        return response

    assert {"set-cookie", "ratelimit"} <= dict(call(app, peer="192.0.2.1").headers).keys()


def test_django_does_not_copy_a_response_that_has_work_left():
    class WithCleanUp(HttpResponse):
        def __del__(self): ...

    view = limit_with_costs().django(lambda _, response: response)
    with django_site("wsgi", []):
        for response in (StreamingHttpResponse(), SimpleTemplateResponse("page.html"), WithCleanUp()):
            assert view(RequestFactory().get("/"), response) is response
            assert "ratelimit" in response


@pytest.mark.parametrize("error", [Exception, OSError])
@pytest.mark.parametrize("kind", ["flask", "django"])
def test_a_response_can_also_be_an_exception(kind, error):
    base = HttpResponse if kind == "django" else flask.Response

    class Rejected(base, error):
        def __init__(self, *, status):
            base.__init__(self, "no", status=status)

    allowed, denied = Rejected(status=400), Rejected(status=429)
    before = list(allowed.headers.items())
    limit = RateLimit(
        "9/minute",
        cost=lambda request: int(by_ip(request)[-1]),
        fields="legacy",
        on_denied=lambda *_: denied,
        clock=ManualClock(),
    )
    web = flask.Flask("app")
    web.get("/")(limit.flask(lambda: allowed))
    with django_site("wsgi", [path("", limit.django(lambda _: allowed))]) as site:
        app = site if kind == "django" else web
        for client in (7, 8, 9):
            assert_own_items(app, client)
            answer = call(app, peer=f"192.0.2.{client}")
            assert (answer.status, answer.body) == (429, b"no")
            assert dict(answer.headers)["x-ratelimit-remaining"] == str(9 - client)
    assert list(allowed.headers.items()) == list(denied.headers.items()) == before


@pytest.mark.parametrize("is_streamed", [False, True])
@pytest.mark.parametrize("container", [dict, list, Headers])
def test_a_flask_view_can_assign_constant_headers(container, is_streamed):
    headers = container([("Content-Type", "text/csv")])

    def export(*_):
        response = flask.Response(iter([b"a,b"]) if is_streamed else b"a,b")
        response.headers = headers
        return response

    app = flask.Flask("app")
    app.get("/", endpoint="rate")(limit_with_costs().flask(export))
    app.get("/held", endpoint="held")(RateLimit(Concurrency(1), fields="off").flask(export))
    app.get("/once", endpoint="once")(RateLimit("1/day", on_denied=export).flask(export))
    for client in (1, 2, 3):
        assert_own_items(app, client)
    for route, status in [("/held", 200), ("/held", 200), ("/once", 200), ("/once", 429)]:
        answer = call(app, route)
        assert (answer.status, dict(answer.headers)["content-type"], answer.body) == (status, "text/csv", b"a,b")
    assert headers == container([("Content-Type", "text/csv")])


def test_a_constant_denial_of_django_keeps_no_cookie_and_no_callback():
    denied = SimpleTemplateResponse("429.html", status=429)
    denied.set_cookie("denied", "yes")
    limited = RateLimit("1/day", key=lambda: "all", on_denied=lambda *_: denied).django(lambda _: HttpResponse())

    def view(request):
        response = limited(request)
        response.set_cookie(f"client-{by_ip(request)[-1]}", "1")
        if isinstance(response, SimpleTemplateResponse):
            response.add_post_render_callback(lambda _: rendered.append(by_ip(request)))
        return response

    rendered = []
    with django_site("wsgi", [path("", view)]) as site:
        *_, last = [call(site, peer=f"192.0.2.{client}") for client in (1, 2, 3)]
    cookies = [value.strip().partition("=")[0] for name, value in last.headers if name == "set-cookie"]
    assert (last.status, cookies, rendered) == (429, ["denied", "client-3"], ["192.0.2.2", "192.0.2.3"])


def test_a_constant_denial_of_django_keeps_no_template_context():
    denied = SimpleTemplateResponse("429.html", {"title": "Slow down"}, status=429)
    limited = RateLimit("1/day", key=lambda: "all", on_denied=lambda *_: denied).django(lambda _: HttpResponse())

    def view(request):
        response = limited(request)
        if isinstance(response, SimpleTemplateResponse):
            contexts.append(dict(response.context_data))
            response.context_data["user"] = by_ip(request)
        return response

    contexts = []
    with django_site("wsgi", [path("", view)]) as site:
        for client in (1, 2, 3):
            call(site, peer=f"192.0.2.{client}")
    assert contexts == [{"title": "Slow down"}] * 2


def test_a_constant_denial_of_rest_framework_keeps_no_data():
    # REST framework reads Django's settings on import.
    with django_site("wsgi", []):
        from rest_framework.response import Response as RestResponse

        denied = RestResponse({"detail": "Slow down"}, status=429)
        limited = RateLimit("1/day", key=lambda: "all", on_denied=lambda *_: denied).django(lambda _: HttpResponse())
        limited(RequestFactory().get("/"))
        limited(RequestFactory().get("/")).data["user"] = "ada"
        assert limited(RequestFactory().get("/")).data == {"detail": "Slow down"}


def reject_assignment(response, value):
    raise AttributeError("data is read-only")


@pytest.mark.parametrize(
    "data",
    [property(lambda _: {}), property(lambda _: {}, reject_assignment), property(lambda own: json.loads(own.content))],
    ids=["no setter", "failing setter", "failing getter"],
)
def test_a_denial_of_django_can_have_read_only_data(data):
    with django_site("wsgi", []):
        denied = type("Denied", (HttpResponse,), {"data": data})("later", status=429)
        limited = RateLimit("0/day", on_denied=lambda *_: denied).django(lambda _: HttpResponse())
        response = limited(RequestFactory().get("/"))
    assert (response.status_code, response.content) == (429, b"later")


def test_a_constant_denial_of_django_keeps_no_data_in_a_property():
    class Denied(HttpResponse):
        data = property(lambda self: self._data, lambda self, data: setattr(self, "_data", data))

    with django_site("wsgi", []):
        denied = Denied(status=429)
        denied.data = {}
        limited = RateLimit("0/day", on_denied=lambda *_: denied).django(lambda _: HttpResponse())
        limited(RequestFactory().get("/")).data["user"] = "ada"
        assert limited(RequestFactory().get("/")).data == {}
