"""Waits in a thread for calls that have no answer yet. `_tasks` does the same in an event loop."""

import select
import sys
import threading
import time
from types import BuiltinFunctionType
from typing import TYPE_CHECKING, Protocol, TypeGuard, TypeVar, cast

from ._ratelimit import _Call, _Command, _Notifier

if TYPE_CHECKING:
    from ._store import StoreFunction
    from ._through import RedisThrough

T = TypeVar("T")

MAX_SLEEP_S = 86_400.0
"""A longer sleep is interrupted once a day, because timers have limits."""
SIGNAL_CHECK_S = 0.05
"""How often the main thread looks for signals, such as Ctrl-C."""
POLL_S = 0.005
"""How often a notifier is polled while there is no file descriptor or thread to watch it."""


class Stores(Protocol):
    """The code of the user's that a caller has to run for the stores of its call."""

    _function: "StoreFunction | None"
    _clients: "tuple[RedisThrough, ...]"


def finish(call: "T | _Call[T]", stores: Stores | None = None) -> T:
    """Blocks until a call has an answer, and returns it. An exception, as by Ctrl-C, ends the call."""
    if type(call) is not _Call:
        run_jobs(stores)
        return call
    try:
        sleep = call.sleep
        max_sleep_s = SIGNAL_CHECK_S if threading.get_ident() == threading.main_thread().ident else MAX_SLEEP_S
        # gevent and eventlet replace this function.
        if not isinstance(select.select, BuiltinFunctionType):
            from ._green import GreenWaiter

            sleep, max_sleep_s = GreenWaiter(call).sleep, MAX_SLEEP_S
        while True:
            step = call.poll()
            if type(step) is float:
                if not run_jobs(stores):
                    sleep(min(step, max_sleep_s))
            elif type(step) is tuple and stores and stores._function:
                stores._function.count(call, step[1:])
            else:
                return cast(T, step)
    finally:
        call.cancel()
        run_jobs(stores)


def run_jobs(stores: Stores | None) -> bool:
    """Does what calls have left for the user's clients of Redis. Returns whether there was anything."""
    has_run = False
    for client in stores._clients if stores else ():
        while job := client._outbox.take():
            has_run = True
            if isinstance(job, _Command):
                client._run(job)
            else:
                finish(job, stores)
    return has_run


def wait_for(notifier: _Notifier, seconds: float) -> None:
    """Blocks until a notifier can be read, at most for so long. Unlike `select`, it works with any number of files."""
    import socket

    try:
        with socket.socket(fileno=socket.dup(notifier.fileno())) as reader:
            reader.settimeout(seconds)
            reader.recv(1, socket.MSG_PEEK)
    except (TimeoutError, BlockingIOError):
        pass
    except OSError:
        time.sleep(min(seconds, POLL_S))


def is_ready(call: "T | _Call[T]") -> TypeGuard[T]:
    """Says whether a call has its answer already. In trio a task lets others run nevertheless."""
    return type(call) is not _Call and "trio" not in sys.modules


async def finish_in_loop(call: "T | _Call[T]", stores: Stores | None = None) -> T:
    """Does the same as `finish`, while the event loop goes on."""
    # Imported here, because that module imports this one.
    from ._tasks import finish

    return await finish(call, stores)
