"""The middleware in each framework, and the file store."""

import asyncio
import sys
import tempfile
from typing import Any

import flask
import httpx
from django.conf import settings
from django.http import HttpRequest, HttpResponse
from fastapi import FastAPI
from ratelimit import Limiter, ManualClock, Policy, shared
from ratelimit.web import RateLimit, RateLimited, RateLimitMiddleware, by, by_header, by_ip, client
from ratelimit.web.fastapi import rate_limited as for_fastapi
from ratelimit.web.flask import rate_limited as for_flask

ONCE = "sliding 1/day"


def options() -> None:
    """Makes limits with every argument."""
    address = by_ip(trusted_proxies=["10.0.0.0/8"], forwarding_field="forwarded", ipv6_prefix=56)
    limit = RateLimit(
        limit="5/minute",
        key=[by_ip, address, by_header(name="x-user"), by(function=lambda request: "ada"), lambda request: b"ada"],
        cost=2,
        name="login",
        refund_if=lambda status: status < 400,
        skip=lambda request: False,
        on_denied=lambda request, decision: None,
        on_missing_key="deny",
        count_preflight=True,
        dry_run=False,
        fields="legacy",
        saturated_status=503,
        max_identities=10,
        clock=ManualClock(),
    )
    assert limit.limiter is not None and limit.limiter.remaining("ada") == 5
    RateLimit([Policy("5/s"), Policy("9/day")], names=["burst", "day"], refund_if=range(200, 400), fields="off")
    RateLimit(Limiter(ONCE), cost=lambda request: 1, refund_if=[200, (300, 399)], on_missing_key="allow")
    RateLimit(shared("5/day", name="own", store=lambda key, window, expires_at_ms: 1), fields="standard")
    RateLimit(lambda request: limit)
    headers = {"x-real-ip": "203.0.113.9"}
    found = client(peer="10.0.0.1", headers=headers, trusted_proxies=1, forwarding_field="x-real-ip", ipv6_prefix=64)
    assert found == "203.0.113.9"


def in_fastapi() -> None:
    """Limits an application and a route."""
    app = FastAPI()
    app.add_middleware(RateLimitMiddleware, limit="9/day", name="site")
    app.add_exception_handler(RateLimited, for_fastapi)
    app.get("/", dependencies=[RateLimit(ONCE).fastapi()])(lambda: "hello")
    outer: RateLimitMiddleware = RateLimit("9/day", name="outer").asgi(app=RateLimitMiddleware(app=app))

    async def statuses() -> list[int]:
        async with httpx.AsyncClient(transport=httpx.ASGITransport(outer)) as user:
            return [(await user.get("http://localhost/")).status_code for _ in range(2)]

    assert asyncio.run(statuses()) == [200, 429]


def in_flask() -> None:
    """Limits an application, a blueprint and a view."""
    app = flask.Flask("released")
    RateLimit("9/day", name="site").init_app(app=app)
    RateLimit("9/day").init_app(flask.Blueprint("part", "released"))
    app.register_error_handler(RateLimited, for_flask)
    app.get("/")(RateLimit(ONCE).flask(view=lambda: "hello"))
    with httpx.Client(transport=httpx.WSGITransport(RateLimit("9/day", name="outer").wsgi(app=app))) as user:
        assert [user.get("http://localhost/").status_code for _ in range(2)] == [200, 429]


def in_django() -> None:
    """Limits a site and a view, and makes a throttle."""
    settings.configure(RATELIMIT={"limit": "9/day", "name": "site"})
    from django.test import RequestFactory
    from ratelimit.web.django import RateLimitMiddleware as Middleware

    def view(request: HttpRequest) -> Any:
        return HttpResponse("hello")

    site = Middleware(get_response=RateLimit(ONCE).django(view=view))
    assert [site(RequestFactory().get("/")).status_code for _ in range(2)] == [200, 429]
    assert RateLimit(ONCE).drf().wait() is None


def in_a_folder() -> None:
    """Two limiters count together."""
    if sys.platform == "linux":
        with tempfile.TemporaryDirectory() as path:
            both = [Limiter(ONCE, name="login", path=path, on_store_error="deny", deadline_ms=50) for _ in range(2)]
            assert [limiter.allow("ada") for limiter in both] == [True, False]


if __name__ == "__main__":
    for part in (options, in_fastapi, in_flask, in_django, in_a_folder):
        part()
    print("the released web program runs")
