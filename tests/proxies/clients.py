"""Sends requests from chosen addresses. On Linux, all of 127.0.0.0/8 is local."""

import itertools
import json
from contextlib import closing
from dataclasses import dataclass
from http.client import HTTPConnection
from ipaddress import IPv4Address

from guides import Setting
from services import NAMES

Headers = list[tuple[str, str]]
FORWARDING_HEADERS = [
    "x-forwarded-for",
    "x-real-ip",
    "cf-connecting-ip",
    "do-connecting-ip",
    "true-client-ip",
    "x-azure-socketip",
]
_numbers = itertools.count(1)


@dataclass(frozen=True)
class Response:
    status: int
    body: bytes

    @property
    def key(self) -> str:
        assert self.status == 200
        return str(json.loads(self.body))


def new_address() -> str:
    return str(IPv4Address("127.1.0.0") + next(_numbers))


def forged_headers() -> Headers:
    return [(name, new_address()) for name in FORWARDING_HEADERS]


def send(source: str, port: int, setting: Setting, path: str, headers: Headers) -> Response:
    """Requests `/key`, or `/login` with a wrong password, from the application that has this setting."""
    method, body = "GET", b""
    if path == "/login":
        method, body = "POST", b'{"username": "ada", "password": "wrong"}'
        headers = [*headers, ("content-type", "application/json"), ("content-length", str(len(body)))]
    with closing(HTTPConnection("127.0.0.1", port, source_address=(source, 0))) as connection:
        connection.putrequest(method, f"/{NAMES[setting]}{path}")
        for name, value in headers:
            connection.putheader(name, value)
        connection.endheaders(body)
        response = connection.getresponse()
        return Response(response.status, response.read())
