"""A request as the limits see it, whichever interface it came by."""

from abc import ABC, abstractmethod
from collections.abc import Mapping, MutableMapping
from typing import Any

from .routes import NO_ROUTE, Route


class Header:
    """Names a header field in the forms in which the interfaces hold it."""

    __slots__ = ("asgi", "name", "wsgi")

    def __init__(self, name: str) -> None:
        self.name = name.lower()
        self.asgi = self.name.encode("latin-1", "backslashreplace")
        prefix = "" if self.name in ("content-type", "content-length") else "HTTP_"
        self.wsgi = prefix + self.name.upper().replace("-", "_")


ACCEPT = Header("accept")
ORIGIN = Header("origin")
REQUESTED_METHOD = Header("access-control-request-method")


class Request(ABC):
    """Gives the limits what they need of a request."""

    __slots__ = ("_route", "can_wait", "method")

    method: str
    """The method, in capitals."""
    can_wait: bool
    """Whether an event loop runs the limits. Else they block their thread."""
    _route: Route | None

    @abstractmethod
    def peer(self) -> str | None:
        """Returns the address of the other end of the connection."""

    @abstractmethod
    def lines(self, header: Header) -> list[bytes]:
        """Returns the values of a header field, in their order."""

    @abstractmethod
    def given(self) -> Any:
        """Returns the request as the framework has it, for the application's own functions."""

    def route(self) -> Route:
        """Returns the route that will answer the request."""
        if self._route is None:
            self._route = self.find_route()
        return self._route

    def find_route(self) -> Route:
        """Asks the framework for the route."""
        return NO_ROUTE

    def is_preflight(self) -> bool:
        """Says whether a browser asks for permission to send the real request (CORS)."""
        return self.method == "OPTIONS" and bool(self.lines(ORIGIN)) and bool(self.lines(REQUESTED_METHOD))


class EnvironRequest(Request):
    """Reads a request from a WSGI environ, which Flask and Django have too."""

    __slots__ = ("_environ", "_given")

    def __init__(self, environ: Mapping[str, Any], given: Any, can_wait: bool = False) -> None:
        self._environ = environ
        self._given = given
        self._route = None
        self.method = environ.get("REQUEST_METHOD", "")
        self.can_wait = can_wait

    def peer(self) -> str | None:
        return self._environ.get("REMOTE_ADDR")

    def lines(self, header: Header) -> list[bytes]:
        value = self._environ.get(header.wsgi)
        return [] if value is None else [value.encode("latin-1", "backslashreplace")]

    def given(self) -> Any:
        return self._given


class ScopeRequest(Request):
    """Reads a request from an ASGI scope."""

    __slots__ = ("_given", "_scope")

    def __init__(self, scope: MutableMapping[str, Any], given: Any = None) -> None:
        self._scope = scope
        self._given = given
        self._route = None
        self.method = scope.get("method", "GET")
        self.can_wait = True

    def peer(self) -> str | None:
        client = self._scope.get("client")
        return client[0] if client else None

    def lines(self, header: Header) -> list[bytes]:
        wanted = header.asgi
        return [value for name, value in self._scope["headers"] if name == wanted]

    def given(self) -> Any:
        return self._given


def carrier(given: Any) -> MutableMapping[str, Any]:
    """Returns the ASGI scope or the WSGI environ of any framework's request. Middleware around it see the same."""
    for name in ("scope", "META", "environ", "env"):
        if isinstance(held := getattr(given, name, None), dict):
            return held
    if isinstance(given, dict):
        return given
    raise TypeError(f"request is {type(given).__name__}, must be the framework's request, a scope or an environ")


def request_of(given: Any) -> Request:
    """Reads any framework's request."""
    # Middleware of Django correct the address in META, also under ASGI.
    held = getattr(given, "META", None) or carrier(given)
    return ScopeRequest(held, given) if "headers" in held else EnvironRequest(held, given)
