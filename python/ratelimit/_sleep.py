"""Waits in a thread for calls that have no answer yet. `_tasks` does the same in an event loop."""

import select
import sys
import threading
from contextlib import suppress
from types import BuiltinFunctionType
from typing import TYPE_CHECKING, TypeGuard, TypeVar, cast

from ._ratelimit import _Call, _Notifier

if TYPE_CHECKING:
    from ._store import Function

T = TypeVar("T")

LONGEST_S = 86_400.0
"""A longer sleep is interrupted once a day, because timers have limits."""
SIGNALS_S = 0.05
"""How often the main thread looks for signals, such as Ctrl-C."""


def finish(call: "T | _Call[T]", store: "Function | None" = None) -> T:
    """Blocks until a call has an answer, and returns it. An exception, as by Ctrl-C, ends the call."""
    if type(call) is not _Call:
        return call
    try:
        sleep = call.sleep
        longest = SIGNALS_S if threading.get_ident() == threading.main_thread().ident else LONGEST_S
        # gevent and eventlet replace this function.
        if not isinstance(select.select, BuiltinFunctionType):
            from ._green import Sleeper

            sleep, longest = Sleeper(call).sleep, LONGEST_S
        while True:
            step = call.poll()
            if type(step) is float:
                sleep(min(step, longest))
            elif type(step) is tuple and store is not None:
                store.count(call, step[1:])
            else:
                return cast(T, step)
    finally:
        call.leave()


def wait_for(notifier: _Notifier, seconds: float) -> None:
    """Blocks until a notifier can be read, at most for so long. Unlike `select`, it works with any number of files."""
    import socket

    with socket.socket(fileno=socket.dup(notifier.fileno())) as reader, suppress(TimeoutError, BlockingIOError):
        reader.settimeout(seconds)
        reader.recv(1, socket.MSG_PEEK)


def is_answer(call: "T | _Call[T]") -> TypeGuard[T]:
    """Says whether a call has its answer already. In trio a task lets others run nevertheless."""
    return type(call) is not _Call and "trio" not in sys.modules


async def finish_in_loop(call: "T | _Call[T]", store: "Function | None" = None) -> T:
    """Does the same as `finish`, while the event loop goes on."""
    # Loaded here, because it takes long and most programs do not need it.
    from ._tasks import finish

    return await finish(call, store)
