"""Preflights on wsgiref, which invents a content type. The table in tests/web has the rule for all other servers."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from wsgiref.simple_server import WSGIRequestHandler, demo_app, make_server

import pytest

from ratelimit.web import RateLimit


@pytest.mark.parametrize(
    ("headers", "status"),
    [({}, 200), ({"cookie": "a=b"}, 429), ({"content-type": "text/plain", "content-length": "1"}, 429)],
)
# The server's name before Python 3.15, and since.
@pytest.mark.parametrize("software", ["WSGIServer/0.2", "WSGIServer"])
def test_only_a_real_preflight_is_free(headers, status, software, monkeypatch):
    monkeypatch.setattr(WSGIRequestHandler, "server_version", software)
    cors = {"origin": "https://app.example", "access-control-request-method": "POST"}
    with make_server("127.0.0.1", 0, RateLimit("0/day").wsgi(demo_app)) as server, ThreadPoolExecutor() as pool:
        pool.submit(server.handle_request)
        with closing(HTTPConnection(*server.server_address)) as client:
            client.request("OPTIONS", "/", headers=cors | headers)
            with client.getresponse() as response:
                assert response.status == status
