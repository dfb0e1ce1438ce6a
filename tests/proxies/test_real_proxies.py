"""Each client has its own limits behind nginx, HAProxy and Caddy, configured as in the manual."""

from collections.abc import Iterator
from dataclasses import replace

import pytest
from applications import BANNED, DENYLISTED, LOGIN_LIMIT, SITE_LIMIT
from clients import Response, forged_headers, new_address, send
from guides import BALANCER, OWN_PROXY, SETTINGS
from reverse_proxies import caddy, haproxy, nginx
from services import Ports

SETTING = SETTINGS[OWN_PROXY]
OTHERS = [pytest.param(start, marks=pytest.mark.other_proxies) for start in (haproxy, caddy)]


@pytest.fixture(scope="module", params=[nginx, *OTHERS])
def proxy(request: pytest.FixtureRequest, ports: Ports) -> Iterator[int]:
    with request.param(ports) as port:
        yield port


def forge(client: str, proxy: int, path: str) -> Response:
    """Sends two lines of each header, as the manual's check does."""
    return send(client, proxy, SETTING, path, forged_headers() + forged_headers())


def test_twenty_new_clients_are_served(proxy: int) -> None:
    clients = [new_address() for _ in range(20)]
    assert [send(client, proxy, SETTING, "/login", []).status for client in clients] == [401] * 20
    assert [send(client, proxy, SETTING, "/key", []).key for client in clients] == clients


@pytest.mark.parametrize(("path", "status", "limit"), [("/key", 200, SITE_LIMIT), ("/login", 401, LOGIN_LIMIT)])
def test_a_forger_gets_one_limit_and_spends_only_its_own(proxy: int, path: str, status: int, limit: int) -> None:
    forger = new_address()
    assert [forge(forger, proxy, path).status for _ in range(limit + 4)] == [status] * limit + [429] * 4
    assert [send(new_address(), proxy, SETTING, path, []).status for _ in range(4)] == [status] * 4


@pytest.mark.parametrize("client", [BANNED, DENYLISTED], ids=["banned", "denylisted"])
def test_an_excluded_client_gets_nothing(proxy: int, client: str) -> None:
    for path in ("/key", "/login"):
        assert [send(client, proxy, SETTING, path, []).status for _ in range(4)] == [429] * 4
        assert [forge(client, proxy, path).status for _ in range(4)] == [429] * 4


def test_an_earlier_load_balancer_adds_to_the_number(proxy: int) -> None:
    client, setting = new_address(), replace(SETTING, trusted_proxies="2")
    headers = [("x-forwarded-for", f"{new_address()}, {client}")]
    assert [send(BALANCER, proxy, setting, "/key", headers).key for _ in range(4)] == [client] * 4
