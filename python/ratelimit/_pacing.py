"""What the paced HTTP clients share: waiting before a request, and pausing after its response."""

import logging
import time
from collections.abc import Callable, Sequence
from typing import Generic, TypeVar
from urllib.parse import urlsplit

from ._guard import require
from ._handle import Handle, Key
from ._limiter import Limiter
from ._ratelimit import _pause_ms

Request = TypeVar("Request")
Headers = Sequence[tuple[bytes, bytes]]


class Pacer(Generic[Request]):
    """Applies a limiter to the requests of one client. It validates its options when it is created."""

    def __init__(
        self,
        limiter: Handle,
        timeout: float | None,
        key: Key | Callable[[Request], Key] | None,
        cost: int | Callable[[Request], int],
        max_pause_ms: int,
    ) -> None:
        if not isinstance(limiter, Handle):
            raise TypeError(f'limiter is {limiter!r}, must be a limiter such as Limiter("10/second") or shared(...)')
        # A scratch limiter never waits, and raises the errors that the first request would.
        Limiter("1/second").consume(
            "key" if key is None or callable(key) else key, 1 if callable(cost) else cost, timeout=timeout
        )
        _pause_ms(200, [], 0, max_pause_ms)
        self._limiter = limiter
        self._timeout = timeout
        self._key = key
        self._cost = cost
        self._max_pause_ms = max_pause_ms
        self._has_warned = False

    def acquire(self, request: Request, url: str) -> Key:
        """Waits for a request's permits and returns its key, or raises `RateLimited`."""
        key, cost = self._key_and_cost(request, url)
        require(self._limiter.consume(key, cost, timeout=self._timeout), key)
        return key

    async def aacquire(self, request: Request, url: str) -> Key:
        key, cost = self._key_and_cost(request, url)
        require(await self._limiter.aconsume(key, cost, timeout=self._timeout), key)
        return key

    def pause(self, key: Key, status: int, headers: Headers) -> None:
        """Blocks the key if the response asks for a pause. A failure is only logged: the response must not be lost."""
        if ms := self._read_pause_ms(status, headers):
            try:
                self._limiter.block(key, ms=ms)
            except Exception as error:
                self._warn(error)

    async def apause(self, key: Key, status: int, headers: Headers) -> None:
        if ms := self._read_pause_ms(status, headers):
            try:
                await self._limiter.ablock(key, ms=ms)
            except Exception as error:
                self._warn(error)

    def _key_and_cost(self, request: Request, url: str) -> tuple[Key, int]:
        key = host_and_port(url) if self._key is None else self._key(request) if callable(self._key) else self._key
        return key, self._cost(request) if callable(self._cost) else self._cost

    def _read_pause_ms(self, status: int, headers: Headers) -> int:
        return _pause_ms(status, headers, time.time_ns() // 1_000_000, self._max_pause_ms)

    def _warn(self, error: Exception) -> None:
        if not self._has_warned:
            self._has_warned = True
            message = "pause_failed: a server asked for a pause, but the limiter could not block its key: %s"
            logging.getLogger("ratelimit").warning(message, error, extra={"ratelimit_warning": "pause_failed"})


def host_and_port(url: str) -> str:
    """Returns the default key. JavaScript's is the same, so that both languages can share a limit."""
    parts = urlsplit(url)
    host = parts.hostname or ""
    port = parts.port or (443 if parts.scheme == "https" else 80)
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
