"""Where the key of a request comes from: its client's address, a header, a function, or several of these."""

import functools
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any, TypeAlias, overload

from .._limiter import Key
from .._ratelimit import _UNTRUSTED_FIELD, _Clients, _header_key, _missing_header_warning
from .._store import is_async
from ._function import Callback
from ._report import report_once
from ._request import Header, Request, request_of
from ._workers import warn_of_spoofing

TrustedProxies: TypeAlias = int | str | Iterable[str]
"""How many proxies stand before the server, or their networks: `1`, `"10.0.0.0/8"`, `["10.0.0.0/8", "192.0.2.7"]`."""

UNKNOWN = "unknown"
UNKNOWN_PEER = (
    "unknown_peer: the server does not say which address a request comes from, and all such requests share one limit. "
    "Behind a proxy on a local socket, write by_ip(trusted_proxies=1)"
)


class KeySource(ABC):
    """Finds the key of a request; None if it has none."""

    is_async = False
    """Whether a function of the application is async."""
    is_awaited = False
    """Whether `find` returns a coroutine."""

    @abstractmethod
    def find(self, request: Request) -> Any:
        """Returns the key, or something to await for it."""

    def missing_warning(self) -> str:
        """Returns the text for the log if a request without a key is not limited."""
        return (
            f'missing_key: {self} gave no key, so a request is not limited. Write on_missing_key="deny" to refuse such '
            'requests, or on_missing_key="allow" if that is intended'
        )


class ByIp(KeySource):
    """Counts by the client's address. See `by_ip`."""

    def __init__(
        self, trusted_proxies: TrustedProxies = 0, forwarding_field: str = "x-forwarded-for", ipv6_prefix: int = 64
    ) -> None:
        self._clients = clients(trusted_proxies, forwarding_field, ipv6_prefix)
        self._header = Header(forwarding_field)
        self._relies_on_peer = not (isinstance(trusted_proxies, int) and trusted_proxies > 0)

    @overload
    def __call__(self, request: object, /) -> str: ...
    @overload
    def __call__(
        self,
        /,
        *,
        trusted_proxies: TrustedProxies = 0,
        forwarding_field: str = "x-forwarded-for",
        ipv6_prefix: int = 64,
    ) -> "ByIp": ...
    def __call__(self, request: object = None, /, **options: Any) -> "ByIp | str":
        """Returns the key source with options, `by_ip(trusted_proxies=1)`, or a request's key, `by_ip(request)`."""
        if request is None:
            return ByIp(**options)
        return (ByIp(**options) if options else self).find(request_of(request))

    def find(self, request: Request) -> str:
        peer, lines = request.peer(), request.lines(self._header)
        key, is_untrusted = self._clients.key(peer, lines)
        if is_untrusted:
            report_once(_UNTRUSTED_FIELD)
        elif lines and self._relies_on_peer:
            warn_of_spoofing()
        if key == UNKNOWN and not peer:
            report_once(UNKNOWN_PEER)
        return key


def clients(trusted_proxies: TrustedProxies, forwarding_field: str, ipv6_prefix: int) -> _Clients:
    """Checks the options."""
    if isinstance(trusted_proxies, str):
        trusted_proxies = [trusted_proxies]
    elif isinstance(trusted_proxies, Iterable):
        trusted_proxies = list(trusted_proxies)
    return _Clients(trusted_proxies, forwarding_field, ipv6_prefix)


by_ip = ByIp()
"""Counts by the client's address: IPv4 as it is, IPv6 by its first 64 bits (`ipv6_prefix`, 32 to 128).

Use it as it is, or call it for one with options. Behind proxies give `trusted_proxies`: how many there are, or their
networks. The client is then the rightmost address in `forwarding_field` that is not a trusted proxy's. Called with a
request it returns the address, for a key function of your own.

>>> from ratelimit.web import RateLimit, by_ip
>>> behind_one_proxy = RateLimit("100/minute", key=by_ip(trusted_proxies=1))
>>> behind_a_network = RateLimit("100/minute", key=by_ip(trusted_proxies=["10.0.0.0/8"], ipv6_prefix=56))
>>> by_user_or_address = RateLimit("100/minute", key=lambda request: request.state.user or by_ip(request))
"""


class ByHeader(KeySource):
    """Counts by the value of a header. See `by_header`."""

    def __init__(self, name: str) -> None:
        if not isinstance(name, str):
            raise TypeError(f"by_header got {name!r}, must be the name of a header")
        self.header_name = name
        self._header = Header(name)

    def __str__(self) -> str:
        return f"the header {self.header_name}"

    def missing_warning(self) -> str:
        return _missing_header_warning(self.header_name)

    def find(self, request: Request) -> bytes | None:
        return _header_key(request.lines(self._header))


def by_header(name: str) -> KeySource:
    """Counts by the value of a header, without the spaces around it.

    A request without the header, or with an empty one, is not limited, unless `on_missing_key` is `"deny"`. Use only a
    header whose value was checked before: a client that can choose its key has no limit.

    >>> from ratelimit.web import RateLimit, by_header
    >>> by_api_key = RateLimit("1000/hour", key=by_header("x-api-key"), on_missing_key="deny")
    """
    return ByHeader(name)


class ByFunction(KeySource):
    """Counts by what a function returns. See `by`."""

    is_awaited = True

    def __init__(self, function: Callable[[Any], Any]) -> None:
        if not callable(function):
            raise TypeError(f"key is {type(function).__name__}, must be by_ip, by_header(name), a function or a list")
        self.is_async = is_async(function)
        self._function = Callback("key", function)

    def __str__(self) -> str:
        return str(self._function)

    def find(self, request: Request) -> Any:
        return self._function.call(request.can_wait, request.given())


def by(function: Callable[[Any], Key | Awaitable[Key | None] | None]) -> KeySource:
    """Counts by what a function of the request returns: text, bytes, an integer or a tuple of these; None for no limit.

    The function may be async where the server is. It gets the framework's own request.

    >>> from ratelimit.web import RateLimit, by
    >>> by_user = RateLimit("100/minute", key=by(lambda request: request.headers.get("x-user")))
    """
    return ByFunction(function)


class ByAll(KeySource):
    """Joins several keys into one; if one is missing, there is none."""

    is_awaited = True

    def __init__(self, sources: Sequence[KeySource]) -> None:
        self._sources = sources
        self.is_async = any(source.is_async for source in sources)

    def __str__(self) -> str:
        return " or ".join(str(source) for source in self._sources if not isinstance(source, ByIp))

    async def find(self, request: Request) -> Key | None:
        parts = []
        for source in self._sources:
            part = await source.find(request) if source.is_awaited else source.find(request)
            if part is None:
                return None
            # A tuple is refused by the limiter, as part of a key.
            parts.append(part)
        return tuple(parts)


AnyKey: TypeAlias = KeySource | Callable[[Any], Any] | Sequence[KeySource | Callable[[Any], Any]]
"""What `key=` takes: `by_ip`, `by_header(name)`, `by(function)`, a function, or a list of these."""


def source_of(given: AnyKey) -> KeySource:
    """Reads the option `key`."""
    if isinstance(given, KeySource):
        return given
    if isinstance(given, (list, tuple)):
        return ByAll([source_of(part) for part in given])
    if given in (by, by_header):
        raise TypeError('key is a function that makes keys: write by_header("x-api-key") or by(function)')
    return by(given)  # type: ignore[arg-type]


@functools.lru_cache(maxsize=64)
def cached_clients(trusted_proxies: int | str | tuple[str, ...], forwarding_field: str, ipv6_prefix: int) -> _Clients:
    return clients(trusted_proxies, forwarding_field, ipv6_prefix)


def client(
    peer: str | None,
    headers: Mapping[str, str] | Iterable[tuple[str | bytes, str | bytes]] = (),
    *,
    trusted_proxies: TrustedProxies = 0,
    forwarding_field: str = "x-forwarded-for",
    ipv6_prefix: int = 64,
) -> str:
    """Returns the key of a client, for a middleware of your own: the address that `by_ip` would count.

    `peer` is the address of the other end of the connection, `headers` are the request's: a mapping or pairs.

    >>> from ratelimit.web import client
    >>> client("10.0.0.1", {"X-Forwarded-For": "6.6.6.6, 203.0.113.9"}, trusted_proxies=1)
    '203.0.113.9'
    """
    if not isinstance(trusted_proxies, (int, str)):
        trusted_proxies = tuple(trusted_proxies)
    wanted, lines = forwarding_field.lower().encode("latin-1", "backslashreplace"), []
    pairs: Any = headers.items() if isinstance(headers, Mapping) else headers
    for name, value in pairs:
        if as_bytes(name).lower() == wanted:
            lines.append(as_bytes(value))
    return cached_clients(trusted_proxies, forwarding_field, ipv6_prefix).key(peer, lines)[0]


def as_bytes(text: str | bytes) -> bytes:
    return text.encode("latin-1", "backslashreplace") if isinstance(text, str) else text
