"""Transports that pace the requests of httpx and httpx2 clients, and of the SDKs built on them.

Install the client library with `pip install "ratelimit-rs[httpx]"`, unless your SDK already brings one of the two.
"""

import sys
from collections.abc import Callable
from importlib import import_module
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any
from urllib.request import getproxies, proxy_bypass

from ._handle import Handle, Key
from ._pacing import Pacer, host_and_port
from ._ratelimit import _DEFAULT_MAX_PAUSE_MS

__all__ = ["AsyncPacedTransport", "PacedTransport"]

# The two libraries have the same interface but separate types, so a transport derives from each that is installed.
_LIBRARIES = [import_module(name) for name in ("httpx", "httpx2") if find_spec(name)]
if not _LIBRARIES:
    raise ModuleNotFoundError('ratelimit.httpx needs httpx or httpx2: pip install "ratelimit-rs[httpx]"', name="httpx")

if TYPE_CHECKING:
    import httpx
    import httpx2
    from typing_extensions import Self

    class _SyncBase(httpx.BaseTransport, httpx2.BaseTransport): ...  # type: ignore[misc]

    class _AsyncBase(httpx.AsyncBaseTransport, httpx2.AsyncBaseTransport): ...  # type: ignore[misc]

else:
    # httpx2 can be installed under the name httpx too.
    _SyncBase = type("_SyncBase", tuple({library.BaseTransport: 0 for library in _LIBRARIES}), {})
    _AsyncBase = type("_AsyncBase", tuple({library.AsyncBaseTransport: 0 for library in _LIBRARIES}), {})


class _InnerTransports:
    """The user's inner transport, or else the default ones, which are created on first use."""

    def __init__(self, given: object, default_class: str, method: str) -> None:
        if given is not None and (isinstance(given, type) or not hasattr(given, method)):
            raise TypeError(f"transport is {given!r}, must be a transport such as httpx.{default_class}()")
        self._given = given
        self._default_class = default_class
        # A client ignores the proxies of the environment once it is given a transport.
        self._proxies = getproxies()
        self._defaults: dict[tuple[str, str | None], Any] = {}

    def select(self, request: Any) -> Any:
        if self._given is not None:
            return self._given
        library = type(request.url).__module__.partition(".")[0]
        proxy = self._proxy(request.url)
        if (library, proxy) not in self._defaults:
            # Threads may race here. The transport that loses has no connections yet.
            created = getattr(sys.modules[library], self._default_class)(proxy=proxy)
            self._defaults.setdefault((library, proxy), created)
        return self._defaults[library, proxy]

    def all(self) -> list[Any]:
        return list(self._defaults.values()) if self._given is None else [self._given]

    def _proxy(self, url: Any) -> str | None:
        proxy = self._proxies.get(url.scheme) or self._proxies.get("all")
        if not proxy or proxy_bypass(host_and_port(str(url))) or proxy_bypass(url.host):
            return None
        return proxy if "://" in proxy else f"http://{proxy}"


class PacedTransport(_SyncBase):
    """A transport for `httpx.Client` that waits for permits before each request, and pauses when the server asks.

    A request is sent once, and its response is returned even if it is a 429. If the response has `Retry-After` or
    reports an exhausted quota, the key is blocked for that long, in every process that shares the limiter's store. A
    request whose wait would exceed `timeout` raises `RateLimited` and is not sent.

    Args:
        limiter: The limiter to take permits from, in this process or shared. Closing the transport leaves it open.
        timeout: The longest wait for permits in seconds, or None to wait indefinitely. Required.
        key: The key, or a function that receives the request and returns it. Defaults to the host and port, such as
            "api.example.com:443".
        cost: The number of permits per request, or a function that receives the request and returns it. Defaults to 1.
        max_pause_ms: The longest pause that a response can cause, from 0 (never pause) to 366 days. Defaults to an
            hour.
        transport: The transport that sends the requests, and is closed with this one. Set `verify`, `proxy`, `http2`
            and `limits` there, not on the client. Defaults to an `HTTPTransport` with the proxies of the environment.

    Examples:
        >>> import httpx
        >>> from ratelimit.httpx import PacedTransport
        >>> client = httpx.Client(transport=PacedTransport(Limiter("bucket 2 + 100/second"), timeout=30))
    """

    def __init__(
        self,
        limiter: Handle,
        *,
        timeout: float | None,
        key: Key | Callable[[Any], Key] | None = None,
        cost: int | Callable[[Any], int] = 1,
        max_pause_ms: int = _DEFAULT_MAX_PAUSE_MS,
        transport: "httpx.BaseTransport | httpx2.BaseTransport | None" = None,
    ) -> None:
        self._pacer = Pacer(limiter, timeout, key, cost, max_pause_ms)
        self._inner = _InnerTransports(transport, "HTTPTransport", "handle_request")

    def handle_request(self, request: Any) -> Any:
        """Waits for permits, sends the request, and returns the response with its body unread.

        Args:
            request: The client's request.
        """
        inner = self._inner.select(request)
        key = self._pacer.acquire(request, str(request.url))
        response = inner.handle_request(request)
        try:
            self._pacer.pause(key, response.status_code, response.headers.raw)
        except BaseException:
            response.close()
            raise
        return response

    def __enter__(self) -> "Self":
        for inner in self._inner.all():
            inner.__enter__()
        return self

    def __exit__(self, *raised: object) -> None:
        for inner in self._inner.all():
            inner.__exit__(*raised)

    def close(self) -> None:
        """Closes the inner transport."""
        for inner in self._inner.all():
            inner.close()


class AsyncPacedTransport(_AsyncBase):
    """A transport for `httpx.AsyncClient` that waits for permits before each request, and pauses when the server asks.

    A request is sent once, and its response is returned even if it is a 429. If the response has `Retry-After` or
    reports an exhausted quota, the key is blocked for that long, in every process that shares the limiter's store. A
    request whose wait would exceed `timeout` raises `RateLimited` and is not sent. It supports asyncio and trio, and a
    task that is cancelled while it waits takes no permits.

    Args:
        limiter: The limiter to take permits from, in this process or shared. Closing the transport leaves it open.
        timeout: The longest wait for permits in seconds, or None to wait indefinitely. Required.
        key: The key, or a function that receives the request and returns it. Defaults to the host and port, such as
            "api.example.com:443".
        cost: The number of permits per request, or a function that receives the request and returns it. Defaults to 1.
        max_pause_ms: The longest pause that a response can cause, from 0 (never pause) to 366 days. Defaults to an
            hour.
        transport: The transport that sends the requests, and is closed with this one. Set `verify`, `proxy`, `http2`
            and `limits` there, not on the client. Defaults to an `AsyncHTTPTransport` with the proxies of the
            environment.

    Examples:
        >>> import httpx
        >>> from ratelimit.httpx import AsyncPacedTransport
        >>> client = httpx.AsyncClient(transport=AsyncPacedTransport(Limiter("bucket 2 + 100/second"), timeout=30))
    """

    def __init__(
        self,
        limiter: Handle,
        *,
        timeout: float | None,
        key: Key | Callable[[Any], Key] | None = None,
        cost: int | Callable[[Any], int] = 1,
        max_pause_ms: int = _DEFAULT_MAX_PAUSE_MS,
        transport: "httpx.AsyncBaseTransport | httpx2.AsyncBaseTransport | None" = None,
    ) -> None:
        self._pacer = Pacer(limiter, timeout, key, cost, max_pause_ms)
        self._inner = _InnerTransports(transport, "AsyncHTTPTransport", "handle_async_request")

    async def handle_async_request(self, request: Any) -> Any:
        """Waits for permits, sends the request, and returns the response with its body unread.

        Args:
            request: The client's request.
        """
        inner = self._inner.select(request)
        key = await self._pacer.aacquire(request, str(request.url))
        response = await inner.handle_async_request(request)
        try:
            await self._pacer.apause(key, response.status_code, response.headers.raw)
        except BaseException:
            await response.aclose()
            raise
        return response

    async def __aenter__(self) -> "Self":
        for inner in self._inner.all():
            await inner.__aenter__()
        return self

    async def __aexit__(self, *raised: object) -> None:
        for inner in self._inner.all():
            await inner.__aexit__(*raised)

    async def aclose(self) -> None:
        """Closes the inner transport."""
        for inner in self._inner.all():
            await inner.aclose()
