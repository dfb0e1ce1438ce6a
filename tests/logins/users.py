"""A client of a login. On Linux all of 127.0.0.0/8 is local, so each has its own address."""

import itertools
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from ipaddress import IPv4Address
from urllib.parse import urlencode

import pytest
from hooks import Hook, Message
from passwords import Passwords

WELCOME, REJECTED, DENIED = "welcome", "rejected", "denied"
TIMEOUT_S = 120
PREFLIGHT = {"origin": "https://app.example", "access-control-request-method": "POST"}
_numbers = itertools.count(1)


def each_of(hooks: dict[str, Hook]) -> pytest.MarkDecorator:
    """Runs a test for each of these hooks."""
    marked = [pytest.param(hook, marks=[pytest.mark.compiled] * hook.is_compiled) for hook in hooks.values()]
    return pytest.mark.parametrize("hook", marked, ids=list(hooks))


def new_address() -> str:
    return str(IPv4Address("127.1.0.0") + next(_numbers))


class User:
    """Sends each request over a new connection, to the hook's two processes in turn."""

    def __init__(self, hook: Hook, ports: list[int], passwords: Passwords) -> None:
        self.hook, self.passwords = hook, passwords
        self.address = new_address()
        self.retry_after_s = 0
        self.last_text = ""
        """The location of the last response, or else its body."""
        self._ports = itertools.cycle(ports)

    def log_in(self, password: str, name: object = "ada") -> str:
        return self.send(self.hook.path, self.hook.encode(name, password))

    def forge_preflights(self, count: int, path: str, password: str) -> list[str]:
        """A preflight has neither a body nor credentials, so the password goes into its query."""
        target = f"{path}?{urlencode({'password': password})}"
        return [self.send(target, (PREFLIGHT, ""), "OPTIONS") for _ in range(count)]

    def repeat(self, count: int, password: str, name: str = "ada") -> list[str]:
        return [self.log_in(password, name) for _ in range(count)]

    def at_once(self, count: int, password: str) -> list[str]:
        """No comparison ends before every request is denied or being compared, or with a queue before one is."""
        compared, give_up_s = self.passwords.compared, time.monotonic() + TIMEOUT_S
        expected = len(compared) + (1 if self.hook.has_queue else count)
        with ThreadPoolExecutor(count) as pool, self.passwords.held():
            logins = [pool.submit(self.log_in, password) for _ in range(count)]
            while len(compared) + sum(login.done() for login in logins) < expected:
                assert time.monotonic() < give_up_s, "a request is stuck"
                time.sleep(0.005)
            if self.hook.has_queue:
                # Without the queue, the others would use this time to take their permits.
                time.sleep(0.1)
        return sorted(login.result() for login in logins)

    def send(self, path: str, message: Message, method: str = "POST") -> str:
        headers, body = message
        source = self.address
        if self.hook.is_behind_proxy:
            source, headers = "127.0.0.1", {**headers, "x-forwarded-for": f"{new_address()}, {self.address}"}
        with closing(HTTPConnection("127.0.0.1", next(self._ports), TIMEOUT_S, (source, 0))) as connection:
            connection.request(method, path, body.encode(), headers)
            response = connection.getresponse()
            text = response.getheader("location") or response.read().decode()
        self.last_text = text
        assert response.status < 500, text
        if self.hook.denial and self.hook.denial in text:
            return DENIED
        if response.status == 429:
            self.retry_after_s = int(response.getheader("retry-after", "missing"))
            assert self.retry_after_s > 0
            return DENIED
        return WELCOME if "welcome" in text else REJECTED
