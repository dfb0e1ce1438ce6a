"""A proxy that sets another header than the configured one causes a warning, and changes no key."""

import pytest
from interfaces import INTERFACES, Request, warns

from ratelimit.web import RateLimit, by_ip

PEER, CLIENT = "10.0.0.1", "203.0.113.9"
REAL_IP, FORWARDED = ("x-real-ip", b"203.0.113.9"), ("forwarded", b"for=203.0.113.9")
CODE = "missing_forwarding_field"


@pytest.mark.parametrize("send", INTERFACES.values(), ids=INTERFACES)
@pytest.mark.parametrize(
    ("options", "peer", "lines", "key", "codes"),
    [
        ({}, PEER, [], PEER, []),
        ({}, PEER, [REAL_IP], PEER, [CODE]),
        ({"trusted_proxies": 1}, PEER, [FORWARDED], PEER, [CODE]),
        ({"trusted_proxies": 1, "forwarding_field": "X-Real-IP"}, PEER, [FORWARDED], PEER, [CODE]),
        ({"trusted_proxies": 1, "forwarding_field": "X-Real-IP"}, PEER, [REAL_IP, FORWARDED], CLIENT, []),
        ({"trusted_proxies": 1}, PEER, [REAL_IP, ("x-forwarded-for", b"203.0.113.9")], CLIENT, []),
        ({}, PEER, [("forwarded", b"for=203.0.113.9;by=10.0.0.1")], PEER, [CODE]),
        ({}, None, [REAL_IP], "unknown", [CODE, "unknown_peer"]),
    ],
)
def test_when_it_warns(send, options, peer, lines, key, codes, caplog):
    limit = RateLimit("sliding 3/hour", key=by_ip(**options))
    with warns(caplog, *codes):
        send([limit], Request(peer, lines))
    assert limit.limiter.remaining(key) == 2


def test_it_warns_once_and_names_both_headers(caplog):
    limit = RateLimit("3/hour", key=by_ip())
    with warns(caplog, CODE):
        for lines in ([REAL_IP], [REAL_IP], [FORWARDED]):
            INTERFACES["asgi"]([limit], Request(PEER, lines))
    assert caplog.messages == [
        f"{CODE}: a request has x-real-ip but no x-forwarded-for, so the key is the peer's address. Set "
        "forwarding_field to x-real-ip, beside trusted_proxies, only if your proxy overwrites that header. "
        'See "Proxies" in the manual (docs/guides/proxies.md)'
    ]
