"""Keeps the places of a Django request until its view and its response have ended."""

import threading
from typing import Any

from asgiref.sync import SyncToAsync

from ..._concurrency.lease import Lease
from .._held_body import HeldBody

of_thread = threading.local()


def release_with(request: Any, lease: Lease) -> None:
    """Releases a lease when Django closes the request, which it does after closing the final response."""
    close = request.close

    def close_and_release() -> None:
        try:
            close()
        finally:
            lease.release()

    request.close = close_and_release
    # Under ASGI, Django closes nothing after a disconnect or an error in a stream. But each request has its own thread,
    # which outlives both the response and a sync view.
    context = SyncToAsync.thread_sensitive_context.get(None) if hasattr(request, "scope") else None
    if context and (executor := SyncToAsync.context_to_thread_executor.get(context)):
        executor.submit(release_with_thread, lease)


def release_with_thread(lease: Lease) -> None:
    """Releases a lease when the current thread ends, which drops its local data."""
    vars(of_thread).setdefault("held", []).append(HeldBody((), [lease]))
