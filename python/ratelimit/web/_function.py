"""Calls the functions that an application gives to a limit, plain or async, under any server."""

import re
import sys
from collections.abc import Awaitable, Callable, Coroutine
from inspect import isawaitable
from typing import Any, TypeVar

from ._report import report_once

T = TypeVar("T")

COMMON_RESULT_TYPES = frozenset({str, bytes, int, bool, tuple, type(None)})
"""These need no `isawaitable`, which is slow."""


class Callback:
    """A function of the application, and the name of the option that it was given as."""

    __slots__ = ("_needs_thread", "function", "option")

    def __init__(self, option: str, function: Callable[..., Any]) -> None:
        self.option = option
        self.function = function
        self._needs_thread = False

    def __str__(self) -> str:
        code = getattr(self.function, "__code__", None)
        place = f"{code.co_filename}:{code.co_firstlineno}" if code else type(self.function).__name__
        return f"the {self.option} function ({place})"

    async def call(self, can_wait: bool, *given: Any) -> Any:
        """Returns the function's answer. `can_wait` says whether an event loop runs the caller, and not `run`."""
        if self._needs_thread and can_wait:
            result = await self._call_in_thread(given)
        else:
            try:
                result = self.function(*given)
            except Exception as error:
                # Django keeps its database out of the event loop. A thread is slow, so only such functions get one.
                django = sys.modules.get("django.core.exceptions")
                if not (can_wait and django and isinstance(error, django.SynchronousOnlyOperation)):
                    raise
                self._needs_thread = True
                result = await self._call_in_thread(given)
        if type(result) in COMMON_RESULT_TYPES or not isawaitable(result):
            return result
        return await result if can_wait or is_loop_running() else wait_for(result)

    def _call_in_thread(self, given: tuple[Any, ...]) -> Awaitable[Any]:
        from asgiref.sync import sync_to_async

        return sync_to_async(self.function)(*given)

    def warn_if_not_bool(self, result: object) -> None:
        """Reports an answer that may be true by mistake, as `path == "/a" or "/b"` always is."""
        if result is not True and not isinstance(result, re.Match):
            kind = type(result).__name__
            report_once(f"wrong_result: {self} returned {kind}, which counts as True. Return True or False")


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that has nothing to wait for, without an event loop."""
    try:
        coroutine.send(None)
    except StopIteration as done:
        result: T = done.value
        return result
    coroutine.close()
    raise TypeError("a function of this limit awaits something, but a synchronous server cannot wait for it")


def wait_for(result: Awaitable[T]) -> T:
    """Blocks the thread of a synchronous server until an async function has ended."""

    async def finish() -> T:
        return await result

    # It uses the server's event loop if there is one, and runs Django's queries in this thread.
    if "asgiref.sync" in sys.modules:
        from asgiref.sync import async_to_sync

        return async_to_sync(finish)()
    import asyncio

    return asyncio.run(finish())


def is_loop_running() -> bool:
    """Says whether this is the thread of an asyncio event loop."""
    asyncio = sys.modules.get("asyncio")
    return asyncio is not None and asyncio._get_running_loop() is not None
