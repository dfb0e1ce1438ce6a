"""The examples of docs/guides/proxies.md do what the page says."""

import json
import re
from collections.abc import Iterator

import pytest
from conftest import Redis
from fastapi.responses import PlainTextResponse
from interfaces import call, passed
from recipe_site import Site, via_proxy
from recipe_site import site as site
from test_recipes import PROXIES, Page

import ratelimit
from ratelimit.testing import use_clock
from ratelimit.web import RateLimit, by_ip


@pytest.fixture
def page(redis: Redis) -> Iterator[Page]:
    with use_clock(ratelimit.ManualClock()):
        yield Page(PROXIES, redis.url)


@pytest.mark.parametrize("name", ["behind_one_proxy", "behind_a_network"])
def test_proxies(site: Site, name: str) -> None:
    app, chains = site.serve(name), ["192.0.2.6, 203.0.113.9", "203.0.113.8"]
    assert passed(app, times=101, **via_proxy("203.0.113.9")) == 100
    assert [call(app, **via_proxy(chain)).status for chain in chains] == [429, 200]


def test_finding_the_number_of_proxies(page: Page) -> None:
    chain = "192.0.2.99, 203.0.113.9, 198.51.100.4"
    report = call(page["app"], "/proxies", **via_proxy(chain)).body.decode()
    assert f"```json\n{report}\n```" in page.text
    table = dict(re.findall(r"^\| `(.*?)` \| `(.*?)` \|", page.text, re.MULTILINE))
    assert len(table) == 5
    for proxies, key in table.items():
        limit = RateLimit("sliding 3/minute", key=by_ip(trusted_proxies=json.loads(proxies)))
        call(limit.asgi(PlainTextResponse()), peer="10.0.0.2", lines=[("x-forwarded-for", chain.encode())])
        assert limit.limiter.remaining(key) == 2


def test_a_handler_can_look_at_the_key(site: Site) -> None:
    app = site.serve(handler=lambda request: site.page.inline("client_ip(", request=request))
    assert call(app, **via_proxy("192.0.2.99, 203.0.113.9")).body == b"203.0.113.9"
