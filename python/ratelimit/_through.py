"""Redis through a client of the user's own."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from inspect import isawaitable, iscoroutine
from typing import TYPE_CHECKING, Any

from ._ratelimit import _Command, _Outbox
from ._store import NEEDS_AWAIT, describe, is_async

if TYPE_CHECKING:
    from ._tasks import Scheduler

MAX_CONCURRENCY = 65_535


class RedisThrough:
    """A store for `shared` and web limits. `redis_through` makes it. Make it once, for any number of limiters."""

    def __init__(self, send: Callable[..., Any], max_concurrency: int) -> None:
        if not callable(send):
            raise TypeError(f"send is {type(send).__name__}, must be a function such as client.execute_command")
        if type(max_concurrency) is not int or not 1 <= max_concurrency <= MAX_CONCURRENCY:
            error = ValueError if type(max_concurrency) is int else TypeError
            raise error(f"max_concurrency is {max_concurrency!r}, must be an integer from 1 to {MAX_CONCURRENCY}")
        self._send = send
        self._is_async = is_async(send)
        self._outbox = _Outbox(max_concurrency)

    def _run(self, command: _Command) -> None:
        """Sends a command in this thread."""
        with fail_unless_replied(command):
            reply = self._send(*command.args)
            if not isawaitable(reply):
                report_reply(command, reply)
                return
            self._is_async = True
            if iscoroutine(reply):
                reply.close()
        # A mistake of the program. As a failure of the store it would let every call pass.
        if self._is_async:
            raise TypeError(NEEDS_AWAIT.format("the client of redis_through"))

    async def _run_async(self, command: _Command, scheduler: "Scheduler") -> None:
        """Sends a command while the event loop goes on: a plain function runs in a thread."""

        async def run() -> None:
            with fail_unless_replied(command):
                args = command.args
                reply = self._send(*args) if self._is_async else await scheduler.run_in_thread(self._send, *args)
                if isawaitable(reply):
                    self._is_async = True
                    reply = await reply
                report_reply(command, reply)

        with suppress(TimeoutError):
            await scheduler.with_timeout(command.seconds, run())


@contextmanager
def fail_unless_replied(command: _Command) -> Iterator[None]:
    """Lets a command fail unless the block answers it."""
    try:
        yield
    except Exception as error:
        command.fail(describe(error))
    finally:
        command.fail("the command was cancelled before the client answered")


def report_reply(command: _Command, reply: object) -> None:
    if isinstance(reply, (str, bytes)):
        command.reply(reply if isinstance(reply, str) else reply.decode(errors="replace"))
    else:
        command.fail(f"the function returned {type(reply).__name__}, must return the client's answer")


def redis_through(send: Callable[..., Any], /, *, max_concurrency: int = 16) -> RedisThrough:
    """Makes a store of your own client of Redis: `store=redis_through(client.execute_command)`.

    It has the same counts as the address `redis://` of that server, and all operations. `send(*words)` sends one
    command, whose words are str, and returns the answer as str or bytes. If it is async, await the limiter.

    A call that blocks runs `send` in its own thread, so the client's timeout ends it, and not `deadline_ms`. A client
    that repeats a command after a lost connection can count it twice.

    At most `max_concurrency` commands are under way, and further calls wait. Keep it below the client's pool size.
    """
    return RedisThrough(send, max_concurrency)
