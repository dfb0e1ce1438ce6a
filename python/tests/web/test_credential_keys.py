"""`by_header` keeps credentials out of the store."""

from hashlib import sha256

import pytest
from interfaces import INTERFACES, Request

from ratelimit import Limiter
from ratelimit.web import RateLimit, by_header, by_ip


@pytest.mark.parametrize("interface", INTERFACES)
@pytest.mark.parametrize("name", ["Authorization", "proxy-authorization", "COOKIE", "x-tenant"])
def test_only_a_credential_is_counted_by_its_digest(interface: str, name: str) -> None:
    value = b"Bearer \xe4bc"
    key = value if name == "x-tenant" else sha256(value).hexdigest()
    limiter = Limiter("sliding 3/hour")
    limits = [RateLimit(limiter, key=by_header(name)), RateLimit(limiter, key=[by_ip, by_header(name)])]
    INTERFACES[interface](limits, Request(lines=[(name.lower(), b" " + value)]))
    assert [limiter.remaining(key), limiter.remaining(("192.0.2.1", key))] == [2, 2]


@pytest.mark.parametrize("lines", [[], [("authorization", b" ")]])
def test_an_empty_credential_is_a_missing_key(lines: list[tuple[str, bytes]]) -> None:
    limit = RateLimit("3/hour", key=by_header("authorization"), on_missing_key="deny")
    assert INTERFACES["asgi"]([limit], Request(lines=lines)).status == 403
