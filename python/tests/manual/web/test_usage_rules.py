"""The advice of the package's usage rules works in real middleware."""

import uuid

import manual
import pytest
from fastapi import FastAPI
from interfaces import call

from ratelimit.web import Limits, RateLimitMiddleware, by_ip

RULES = manual.page("python/ratelimit/usage-rules.md")


@pytest.mark.parametrize("header", ["x-forwarded-for", "cf-connecting-ip"])
@pytest.mark.parametrize("has_outer_limit", [True, False])
def test_the_address_in_a_key_function_tells_clients_apart_behind_a_proxy(header: str, has_outer_limit: bool) -> None:
    client_ip = by_ip(trusted_proxies=1, forwarding_field=header)
    key = eval(f"lambda request: {RULES.inline('client_ip(')}", {"client_ip": client_ip})
    limits = Limits(key=client_ip, store="memory://", prefix=uuid.uuid4().hex)
    app = FastAPI()
    outer = {"limit": limits.limit("sliding 100/day", name="site")} if has_outer_limit else {}
    app.add_middleware(RateLimitMiddleware, **outer)
    app.get("/", dependencies=[limits.limit("sliding 1/day", name="search", key=key).fastapi()])(lambda: "")
    clients = [b"203.0.113.1", b"203.0.113.2", b"203.0.113.1"]
    assert [call(app, peer="10.0.0.2", lines=[(header, client)]).status for client in clients] == [200, 200, 429]
