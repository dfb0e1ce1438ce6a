"""Each example of docs/guides/proxies.md does what the page says when pasted alone."""

from typing import Any

import manual
import pytest
import serverless_wsgi
import werkzeug
from extract_python import QUICK_START
from fastapi.responses import PlainTextResponse
from interfaces import call, passed
from pasted_recipes import PAGES, Recipe, example, paste, untested, via_proxy
from pasted_recipes import recipe as recipe

from ratelimit.web import RateLimit, by_ip

PROXIES = "docs/guides/proxies.md"
EDGES = ["173.245.48.1", "2400:cb00::1"]


def test_each_example_has_a_test() -> None:
    assert untested(PROXIES, "test_proxies_guide.py") == []


@paste("Declare your proxies")
@pytest.mark.parametrize("has_networks", [False, True])
def test_proxies(recipe: Recipe, has_networks: bool) -> None:
    networks = ("trusted_proxies=1", "trusted_proxies=" + PAGES[PROXIES].inline('["10.0.0.0/8"]'))
    app = recipe.start(networks) if has_networks else recipe.start()
    assert passed(app, times=101, **via_proxy("203.0.113.9")) == 100
    assert [call(app, **via_proxy(chain)).status for chain in ("192.0.2.6, 203.0.113.9", "203.0.113.8")] == [429, 200]


@paste("Declare your proxies")
def test_a_handler_can_look_at_the_key(recipe: Recipe) -> None:
    key = PAGES[PROXIES].inline("client_ip(")
    route = f'@app.get("/key")\nasync def key(request: Request) -> str:\n    return {key}\n'
    app = recipe.start(more=f"from fastapi import Request\n{route}")
    assert call(app, "/key", **via_proxy("192.0.2.99, 203.0.113.9")).body == b'"203.0.113.9"'
    assert call(app, "/key", **via_proxy("2001:db8:1:2::7")).body == b'"2001:db8:1:2::/64"'
    assert call(app, "/key", peer=None).body == b'"unknown"'


def connecting(address: str, peer: str) -> Any:
    return {"peer": peer, "lines": [("cf-connecting-ip", address.encode())]}


@paste("Behind Cloudflare")
def test_the_header_of_cloudflare_counts_only_from_its_networks(recipe: Recipe) -> None:
    app = recipe.start()
    assert [passed(app, times=101, **connecting("203.0.113.9", edge)) for edge in EDGES] == [100, 0]
    assert call(app, **connecting("203.0.113.8", EDGES[0])).status == 200
    forged = [call(app, **connecting(f"198.51.100.{number}", "192.0.2.1")).status for number in range(101)]
    assert forged == [200] * 100 + [429]
    assert call(app, **connecting("203.0.113.7", "203.0.113.9")).status == 429


@paste("Behind Cloudflare")
def test_a_load_balancer_behind_cloudflare(recipe: Recipe) -> None:
    app = recipe.start(("CLOUDFLARE = [", 'CLOUDFLARE = ["10.0.0.0/8", '))
    assert passed(app, times=101, **connecting("203.0.113.9", "10.0.0.1")) == 100
    assert call(app, **connecting("203.0.113.8", "10.0.0.1")).status == 200


@paste("Find the number of proxies", "FastAPI")
def test_finding_the_number_of_proxies(recipe: Recipe) -> None:
    app, chain = recipe.start(), "192.0.2.99, 203.0.113.9, 198.51.100.4"
    report = call(app, "/proxies", **via_proxy(chain)).body.decode()
    assert PAGES[PROXIES].section(recipe.title).inline('"192.0.2.99') == report
    lines = [("x-forwarded-for", entry.encode()) for entry in chain.split(", ")]  # HAProxy adds a line of its own.
    assert call(app, "/proxies", peer="10.0.0.1", lines=lines).body.decode() == report
    keys = ["10.0.0.2", "198.51.100.4", "203.0.113.9", "192.0.2.99"]
    for proxies, key in [*enumerate(keys), (["10.0.0.0/8", "198.51.100.0/24"], "203.0.113.9")]:
        limit = RateLimit("sliding 3/minute", key=by_ip(trusted_proxies=proxies))
        call(limit.asgi(PlainTextResponse()), peer="10.0.0.2", lines=[("x-forwarded-for", chain.encode())])
        assert limit.limiter.remaining(key) == 2


def with_secret(value: bytes) -> Any:
    return {"lines": [("x-site-secret", value)]}


@paste("Server-side rendering")
def test_only_the_secret_exempts_a_request(recipe: Recipe, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SITE_SECRET", "open sesame")
    app = recipe.start()
    assert passed(app, times=25, **with_secret(b"open sesame")) == 25
    assert passed(app, times=25) == 20
    for wrong in (b"", b"open", b"open sesamE", "sésame".encode(), b"\xff"):
        assert call(app, **with_secret(wrong)).status == 429, wrong


@paste("Server-side rendering", "FastAPI")
def test_the_site_stays_limited_beside_the_limit_that_the_example_names(
    recipe: Recipe, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SITE_SECRET", "open sesame")
    name = example(recipe.title).inline("api")
    block = manual.page(QUICK_START).block("python", containing=f'name="{name}"')
    _configuration, _, old_limit = block.rpartition("\n\n")
    app = recipe.start(("SITE_SECRET = os", f"{old_limit}\nSITE_SECRET = os"))
    assert passed(app, times=25, **with_secret(b"open sesame")) == 5


@paste("Server-side rendering", "FastAPI")
def test_the_application_does_not_start_without_a_secret(recipe: Recipe, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SITE_SECRET", "")
    with pytest.raises(RuntimeError, match="SITE_SECRET"):
        recipe.start()
    monkeypatch.delenv("SITE_SECRET")
    with pytest.raises(RuntimeError, match="SITE_SECRET"):
        recipe.start()


def lambda_event(version: str, source_ip: str, forged: str) -> dict[str, Any]:
    """Returns the event of a REST API (1.0) or a function URL (2.0), with only the fields that an adapter reads."""
    headers = {"host": "shop.example", "x-forwarded-for": f"{forged}, {source_ip}"}
    event = {"version": version, "headers": headers, "body": None, "isBase64Encoded": False}
    if version == "1.0":
        return event | {"httpMethod": "GET", "path": "/", "requestContext": {"identity": {"sourceIp": source_ip}}}
    return event | {"rawPath": "/", "requestContext": {"http": {"method": "GET", "sourceIp": source_ip}}}


@pytest.mark.parametrize("version", ["1.0", "2.0"])
def test_with_serverless_wsgi_the_default_key_is_the_clients_network(version: str) -> None:
    app = RateLimit("sliding 5/hour").wsgi(werkzeug.Response())

    def status(source_ip: str, forged: str) -> Any:
        return serverless_wsgi.handle_request(app, lambda_event(version, source_ip, forged), None)["statusCode"]

    assert [status(f"2001:db8:1:2::{host}", f"192.0.2.{host}") for host in range(1, 8)] == [200] * 5 + [429] * 2
    assert status("2001:db8:1:3::1", "192.0.2.1") == 200
