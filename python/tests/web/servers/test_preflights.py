"""Preflights on wsgiref, which invents a content type. The table in tests/web has the rule for all other servers."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from wsgiref.simple_server import ServerHandler, demo_app, make_server

import pytest

from ratelimit.web import RateLimit


@pytest.mark.parametrize(
    ("headers", "status"),
    [({}, 200), ({"cookie": "a=b"}, 429), ({"content-type": "text/plain", "content-length": "1"}, 429)],
)
# This Python's name for the server, and that of Python 3.15, which has no version.
@pytest.mark.parametrize("software", [ServerHandler.server_software, "WSGIServer CPython/3.15.1"])
def test_only_a_real_preflight_is_free(headers, status, software, monkeypatch):
    monkeypatch.setattr(ServerHandler, "server_software", software)
    cors = {"origin": "https://app.example", "access-control-request-method": "POST"}
    with make_server("127.0.0.1", 0, RateLimit("0/day").wsgi(demo_app)) as server, ThreadPoolExecutor() as pool:
        pool.submit(server.handle_request)
        with closing(HTTPConnection(*server.server_address)) as client:
            client.request("OPTIONS", "/", headers=cors | headers)
            with client.getresponse() as response:
                assert response.status == status
