"""The base class of all key sources."""

from abc import ABC, abstractmethod
from typing import Any

from . import Request


class KeySource(ABC):
    """Derives the key of a request. Get one from `by_ip`, `by_header` or `by`."""

    _is_key_source = True
    is_async = False
    """Whether an application callback involved is async."""
    is_awaited = False
    """Whether `find` returns a coroutine."""

    @abstractmethod
    def find(self, request: Request) -> Any:
        """Returns the key or None, as an awaitable if `is_awaited` is set."""

    def _describe(self) -> str:
        """Names the source in a message. Unlike `str`, it never warns."""
        return str(self)

    def missing_warning(self) -> str:
        """Returns the warning to log when a request goes unlimited because it has no key."""
        return (
            f'missing_key: {self._describe()} gave no key, so a request is not limited. Write on_missing_key="deny" to '
            'deny such requests, or on_missing_key="allow" if that is intended'
        )
