"""Replays the headers of each platform, with its setting from the manual's table."""

import itertools
from collections.abc import Callable

import pytest
from applications import BANNED, DENYLISTED, LOGIN_LIMIT
from clients import Headers, Response, forged_headers, new_address, send
from guides import BALANCER, OWN_PROXY, SETTINGS
from services import Ports

FOR = "x-forwarded-for"
# What each platform writes, by its documentation or its users' reports. {sent} is the client's own X-Forwarded-For.
# The text after a colon names another set-up of the same row.
PLATFORMS = {
    "Envoy": {FOR: "{sent}, {client}"},
    "ingress-nginx": {FOR: "{client}", "x-real-ip": "{client}"},
    "AWS Application Load Balancer (ALB)": {FOR: "{sent}, {client}"},
    "AWS CloudFront": {FOR: "{sent},{client}"},
    "AWS CloudFront, then an ALB": {FOR: "{sent},{client},192.0.2.1"},
    "Azure Application Gateway": {FOR: "{sent}, {client}:50000"},
    "Azure Front Door": {FOR: "{sent}, {client}", "x-azure-socketip": "{client}"},
    "Azure Front Door: with App Service": {FOR: "{sent}, {client}, 192.0.2.1:50000", "x-azure-socketip": "{client}"},
    "Cloudflare": {FOR: "{sent},{client}", "cf-connecting-ip": "{client}"},
    "DigitalOcean App Platform": {FOR: "192.0.2.1", "do-connecting-ip": "{client}"},
    "Fly.io": {FOR: "{sent}, {client}, 192.0.2.1"},
    "Google Cloud Run, without a load balancer": {FOR: "{sent},{client}"},
    "Google external Application Load Balancer": {FOR: "{sent},{client},192.0.2.1"},
    "Heroku": {FOR: "{sent}, {client}"},
    "Railway": {FOR: "{client}, 192.0.2.1", "x-real-ip": "{client}"},
    "Render": {FOR: "{sent},{client}, 192.0.2.1, 10.0.0.1", "true-client-ip": "{client}"},
    "Render: with two entries": {FOR: "{sent},{client}, 192.0.2.1", "true-client-ip": "{client}"},
    "Vercel": {FOR: "{client}", "x-real-ip": "{client}"},
}
Forward = Callable[[str, str, Headers], Response]


def row_of(platform: str) -> str:
    return platform.partition(":")[0]


@pytest.fixture(params=PLATFORMS)
def forward(request: pytest.FixtureRequest, ports: Ports) -> Forward:
    """Passes a client's request to each process in turn, as the platform would."""
    turns = itertools.cycle(ports)

    def forward(client: str, path: str, sent: Headers) -> Response:
        headers = dict(sent)
        chain = headers.get(FOR, "")
        for name, template in PLATFORMS[request.param].items():
            headers[name] = template.format(sent=chain, client=client).lstrip(", ")
        return send(BALANCER, next(turns), SETTINGS[row_of(request.param)], path, list(headers.items()))

    return forward


def test_each_setting_of_the_table_is_tested() -> None:
    assert set(SETTINGS) == {OWN_PROXY, *map(row_of, PLATFORMS)}


def test_new_clients_do_not_share_a_limit(forward: Forward) -> None:
    assert {forward(new_address(), "/login", []).status for _ in range(LOGIN_LIMIT + 1)} == {401}


def test_a_forger_gets_one_limit(forward: Forward) -> None:
    forger = new_address()
    statuses = [forward(forger, "/login", forged_headers()).status for _ in range(LOGIN_LIMIT + 1)]
    assert statuses == [401] * LOGIN_LIMIT + [429]


def test_an_excluded_client_gets_nothing(forward: Forward) -> None:
    assert [forward(client, "/key", forged_headers()).status for client in (BANNED, DENYLISTED)] == [429, 429]


def test_an_ipv6_client_has_its_network_as_its_key(forward: Forward) -> None:
    assert forward("2001:db8:1:2::7", "/key", forged_headers()).key == "2001:db8:1:2::/64"
