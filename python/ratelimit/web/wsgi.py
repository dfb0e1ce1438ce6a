"""The middleware for WSGI applications."""

from collections.abc import Callable, Iterable, MutableMapping
from http import HTTPStatus
from typing import Any, TypeAlias

from .._guard import RateLimited
from ..exception import RateLimitException
from ._function import run
from ._report import report_if_dropped
from ._request import EnvironRequest
from .exchange import NAME, Exchange, Refusal, as_text
from .limit import RateLimit

Environ: TypeAlias = MutableMapping[str, Any]
StartResponse: TypeAlias = Callable[..., Any]
App: TypeAlias = Callable[[Any, Any], Iterable[bytes]]


class WsgiMiddleware:
    """Limits the requests to a WSGI application. Made by `RateLimit.wsgi`."""

    def __init__(self, app: App, limit: RateLimit) -> None:
        limit.need_plain_functions("WSGI")
        for name in ("per_route", "override_defaults"):
            if limit._rule.options.get(name):
                raise TypeError(f"{name} needs routes, and WSGI has none. Use init_app, or the middleware for Django")
        self.app = app
        self.limit = limit
        self._on_first_use: Callable[[], object] | None = report_if_dropped(self, "app = limit.wsgi(app)")

    def __call__(self, environ: Environ, start_response: StartResponse) -> Iterable[bytes]:
        if on_first_use := self._on_first_use:
            self._on_first_use = None
            on_first_use()
        exchange = environ.get(NAME)
        if exchange is None:
            exchange = environ[NAME] = Exchange()
            start_response = add_fields(exchange, start_response)
        refusal = run(self.limit.decide(EnvironRequest(environ, environ), exchange))
        if refusal is not None:
            return respond(refusal, environ, start_response)
        try:
            return self.app(environ, start_response)
        except (RateLimited, RateLimitException) as raised:
            if exchange.is_answered:
                raise
            refusal = run(exchange.refuse_raised(raised, EnvironRequest(environ, environ)))
            return respond(refusal, environ, start_response)


def add_fields(exchange: Exchange, start_response: StartResponse) -> StartResponse:
    """Wraps `start_response` so that the response carries the fields."""
    exchange.has_sender = True

    def start_with_fields(status: str, headers: list[tuple[str, str]], *exc_info: Any) -> Any:
        fields = as_text(run(exchange.answer(int(status[:3]), False)))
        return start_response(status, exchange.merge(fields, headers), *exc_info)

    return start_with_fields


def respond(refusal: Refusal, environ: Environ, start_response: StartResponse) -> Iterable[bytes]:
    """Answers with a refusal. Its fields are added on the way."""
    if callable(refusal.own):
        answered: Iterable[bytes] = refusal.own_response()(environ, start_response)
        return answered
    refusal = refusal.with_own_body()
    headers = [("content-type", refusal.content_type), ("content-length", str(len(refusal.body)))]
    start_response(f"{refusal.status} {HTTPStatus(refusal.status).phrase}", headers)
    return [] if environ.get("REQUEST_METHOD") == "HEAD" else [refusal.body]
