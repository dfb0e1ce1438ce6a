"""Keeps the places of a WSGI request until its response body has ended."""

from collections.abc import Iterable, Iterator
from typing import Any

from .._concurrency.lease import Lease


class HeldBody:
    """A body that releases its leases when it is exhausted, closed or dropped. Test clients often do not close it."""

    def __init__(self, body: Iterable[Any], leases: Iterable[Lease]) -> None:
        self._body, self._leases = body, leases
        self._chunks: Iterator[Any] | None = None

    def __iter__(self) -> "HeldBody":
        return self

    def __next__(self) -> Any:
        try:
            if self._chunks is None:
                self._chunks = iter(self._body)
            return next(self._chunks)
        except BaseException:
            release(self._leases)
            raise

    def close(self) -> None:
        try:
            if close := getattr(self._body, "close", None):
                close()
        finally:
            release(self._leases)

    def __del__(self) -> None:
        for lease in self._leases:
            lease.abandon()


def holding(body: Iterable[Any], leases: Iterable[Lease]) -> Iterable[Any]:
    """Hands leases over to a body. A list is complete already, and servers read its length."""
    if isinstance(body, (list, tuple)):
        release(leases)
        return body
    return HeldBody(body, leases)


def release(leases: Iterable[Lease]) -> None:
    for lease in leases:
        lease.release()
