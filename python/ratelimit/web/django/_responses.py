"""Builds the responses of denials, and adds headers to a response without changing the application's object."""

from collections.abc import Iterable
from typing import Any

from django.http import HttpResponse, HttpResponseBase
from django.http.response import ResponseHeaders

from ..exchange import Denial


def with_headers(response: Any, headers: Iterable[tuple[str, str]]) -> Any:
    """Returns a copy that has these headers, because the application may send its response to other clients too."""
    # `copy.copy` rejects a template response that is not rendered yet.
    copied = object.__new__(type(response))
    vars(copied).update(vars(response), headers=ResponseHeaders(dict(headers)))
    return copied


def response_of(denial: Denial) -> Any:
    if isinstance(denial.custom, HttpResponseBase):
        custom = denial.custom_response()
        return with_headers(custom, custom.items())
    denial = denial.with_custom_body()
    return HttpResponse(denial.body, status=denial.status, content_type=denial.content_type)
