"""Keeps the places of a Django request until its view and its response have ended."""

from typing import Any
from weakref import WeakKeyDictionary

from asgiref.sync import SyncToAsync
from django.core.signals import request_finished

from .._lease import Lease
from ._held_body import release

by_context: "WeakKeyDictionary[object, list[Lease]]" = WeakKeyDictionary()
"""The leases of each ASGI request. `request_finished` does not name its request, but runs in its thread context."""


def release_with(request: Any, lease: Lease) -> None:
    """Releases a lease when Django closes the request, which it does after closing the final response."""
    close = request.close

    def close_and_release() -> None:
        try:
            close()
        finally:
            lease.release()

    request.close = close_and_release
    if hasattr(request, "scope") and (context := SyncToAsync.thread_sensitive_context.get(None)):
        # Connected late, so that other applications pay nothing. Django ignores a duplicate.
        request_finished.connect(release_cancelled)
        by_context.setdefault(context, []).append(lease)


def release_cancelled(**_: Any) -> None:
    """A disconnect leaves no response to close. A sync view outlives it, but this runs in that view's thread."""
    if context := SyncToAsync.thread_sensitive_context.get(None):
        release(by_context.pop(context, ()))
