"""In every adapter, a constant response from `on_denied` never passes one client's cookies on to the next."""

import flask
import pytest
from django.http import HttpResponse
from django.urls import path
from fastapi import FastAPI, Response
from interfaces import call, django_site

from ratelimit.web import RateLimit, RateLimitMiddleware, by_ip

# The outermost limit copies the headers to add its own, so a cookie that is set inside it is the harder case.
nested_or_not = pytest.mark.parametrize("is_nested", [False, True])


def denying_with(response):
    return RateLimit("0/day", on_denied=lambda *_: response)


def assert_own_cookies(app):
    for client in ("192.0.2.1", "192.0.2.2", "192.0.2.3"):
        answer = call(app, peer=client)
        cookies = [value.strip().partition("=")[0] for name, value in answer.headers if name == "set-cookie"]
        assert (answer.status, answer.body, cookies) == (429, b"later", [client])


@nested_or_not
@pytest.mark.parametrize("level", ["dependency", "middleware"])
def test_fastapi(level, is_nested):
    app, limit = FastAPI(), denying_with(Response("later", 429))
    if level == "dependency":
        app.get("/", dependencies=[limit.fastapi()])(lambda: "hello")
    else:
        app.add_middleware(RateLimitMiddleware, limit=limit)

    @app.middleware("http")
    async def renew_session(request, call_next):
        response = await call_next(request)
        response.set_cookie(request.client.host, "1")
        return response

    if is_nested:
        app.add_middleware(RateLimitMiddleware)
    assert_own_cookies(app)


@nested_or_not
def test_wsgi(is_nested):
    constant = [("content-type", "text/plain")]

    def denied(_, start_response):
        start_response("429 Too Many Requests", constant)
        return [b"later"]

    inner = denying_with(denied).wsgi(flask.Flask("app").wsgi_app)

    def renew_session(environ, start_response):
        def start(status, headers):
            headers.append(("set-cookie", f"{environ['REMOTE_ADDR']}=1"))
            return start_response(status, headers)

        return inner(environ, start)

    assert_own_cookies(RateLimit("9/day").wsgi(renew_session) if is_nested else renew_session)


@nested_or_not
@pytest.mark.parametrize("level", ["view", "application"])
def test_flask(level, is_nested):
    app, limit = flask.Flask("app"), denying_with(flask.Response("later", 429))
    if level == "view":
        app.get("/")(limit.flask(lambda: "hello"))
    else:
        limit.init_app(app)

    @app.after_request
    def renew_session(response):
        response.set_cookie(flask.request.remote_addr, "1")
        return response

    assert_own_cookies(RateLimit("9/day").wsgi(app.wsgi_app) if is_nested else app)


def renewing_session(get_response):
    def middleware(request):
        response = get_response(request)
        response.set_cookie(by_ip(request), "1")
        return response

    return middleware


@pytest.mark.parametrize("interface", ["wsgi", "asgi"])
@pytest.mark.parametrize("level", ["view", "throttle"])
def test_django(level, interface):
    # REST framework reads Django's settings on import.
    with django_site(interface, [path("", renewing_session(lambda request: view(request)))]) as site:
        from rest_framework.views import APIView

        limit = denying_with(HttpResponse("later", status=429))
        if level == "view":
            view = limit.django(lambda _: HttpResponse())
        else:
            view = APIView.as_view(throttle_classes=[limit.drf])
        assert_own_cookies(site)
