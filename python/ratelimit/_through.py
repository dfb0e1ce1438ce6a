"""Redis through a client of the user's own."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from inspect import isawaitable, iscoroutine
from typing import TYPE_CHECKING, Any

from ._ratelimit import _Command, _Outbox
from ._store import NEEDS_AWAIT, describe, is_async

if TYPE_CHECKING:
    from ._tasks import Alarms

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
        with ending(command):
            answer = self._send(*command.words)
            if not isawaitable(answer):
                give(command, answer)
                return
            self._is_async = True
            if iscoroutine(answer):
                answer.close()
        # A mistake of the program. As a failure of the store it would let every call pass.
        if self._is_async:
            raise TypeError(NEEDS_AWAIT.format("the client of redis_through"))

    async def _run_async(self, command: _Command, alarms: "Alarms") -> None:
        """Sends a command while the event loop goes on: a plain function runs in a thread."""

        async def run() -> None:
            with ending(command):
                words = command.words
                answer = self._send(*words) if self._is_async else await alarms.run_in_thread(self._send, *words)
                if isawaitable(answer):
                    self._is_async = True
                    answer = await answer
                give(command, answer)

        with suppress(TimeoutError):
            await alarms.limit_time(command.seconds, run())


@contextmanager
def ending(command: _Command) -> Iterator[None]:
    """Lets a command fail unless the block answers it."""
    try:
        yield
    except Exception as error:
        command.fail(describe(error))
    finally:
        command.fail("the command was cancelled before the client answered")


def give(command: _Command, answer: object) -> None:
    if isinstance(answer, (str, bytes)):
        command.answer(answer if isinstance(answer, str) else answer.decode(errors="replace"))
    else:
        command.fail(f"the function returned {type(answer).__name__}, must return the client's answer")


def redis_through(send: Callable[..., Any], /, *, max_concurrency: int = 16) -> RedisThrough:
    """Makes a store of your own client of Redis: `store=redis_through(client.execute_command)`.

    It has the same counts as the address `redis://` of that server, and all operations. `send(*words)` sends one
    command, whose words are str, and returns the answer as str or bytes. If it is async, await the limiter.

    A call that blocks runs `send` in its own thread, so the client's timeout ends it, and not `deadline_ms`. A client
    that repeats a command after a lost connection can count it twice.

    At most `max_concurrency` commands are under way, and further calls wait. Keep it below the client's pool size.
    """
    return RedisThrough(send, max_concurrency)
