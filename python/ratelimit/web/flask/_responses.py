"""The hooks that see a view's response before the application's `after_request` functions do."""

from collections.abc import Iterable

from flask import Response

from .._charges import Charge, note_status
from .._function import run
from ..exchange import Exchange, as_text


def note_status_of(charges: list[Charge], response: Response) -> Response:
    note_status(charges, response.status_code)
    return response


def add_headers(exchange: Exchange, response: Response) -> Response:
    if exchange.withdrawn:
        exchange.recognize(response)
    if exchange.may_refund or exchange.replaced:
        run(exchange.refund(response.status_code, False))
    limit_headers = as_text(exchange.finalize())
    exchange.stop_flushing()
    if not limit_headers:
        return response
    return with_headers(response, exchange.merge(limit_headers, response.headers))


def with_headers(response: Response, headers: Iterable[tuple[str, str]]) -> Response:
    """Returns a copy that has these headers, because the application may send its response to other clients too."""
    # `copy.copy` would slow each request measurably.
    copied = object.__new__(type(response))
    # The original stays alive, because the application may tie a clean-up to it, such as that of a temporary file.
    vars(copied).update(vars(response), headers=type(response.headers)(), _ratelimit_original=response)
    for name, value in headers:
        copied.headers.add(name, value)
    return copied
