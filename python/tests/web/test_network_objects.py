"""`trusted_proxies` takes the networks and addresses of `ipaddress`."""

from ipaddress import ip_address, ip_network

import pytest

from ratelimit.web import by_ip, client

CLIENT, STRANGER = "203.0.113.9", "198.51.100.1"


@pytest.mark.parametrize(
    ("proxies", "peer"),
    [
        (ip_network("10.0.0.0/24"), "10.0.0.3"),
        (ip_network("fd00::/120"), "fd00::1"),
        (ip_address("10.0.0.3"), "10.0.0.3"),
        ([ip_network("10.0.0.0/8"), "172.16.0.0/12"], "10.1.2.3"),
    ],
)
def test_exactly_that_network_is_trusted(proxies, peer):
    for sender, key in [(peer, CLIENT), (STRANGER, STRANGER)]:
        assert client(sender, {"x-forwarded-for": CLIENT}, trusted_proxies=proxies) == key
        assert by_ip(trusted_proxies=proxies)({"REMOTE_ADDR": sender, "HTTP_X_FORWARDED_FOR": CLIENT}) == key


def test_another_librarys_network_is_rejected_at_its_first_address():
    addresses = iter(range(1000))
    with pytest.raises(TypeError, match=r'trusted_proxies contains 0, must contain strings such as "10\.0\.0\.0/8"'):
        by_ip(trusted_proxies=addresses)
    assert next(addresses) == 1
