"""Waits in an event loop for calls that have no answer yet, as `_sleep` does in a thread."""

import heapq
import itertools
import sys
import threading
import weakref
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine
from contextlib import suppress
from contextvars import Context
from typing import TYPE_CHECKING, Any, TypeVar, cast

from ._lazy import LazyModule
from ._ratelimit import _Call, _Command, _Notifier
from ._sleep import MAX_SLEEP_S, POLL_S, Stores, wait_for

if TYPE_CHECKING:
    import asyncio
else:
    asyncio = LazyModule("asyncio")

T = TypeVar("T")

MAX_STALE_TIMERS = 64
"""So many alarms of tasks that do not sleep any more can be kept."""


class Scheduler(ABC):
    """The tasks of one event loop that sleep. One timer and one notifier wake them all."""

    def __init__(self, loop: Any) -> None:
        self.loop = loop
        self.notifier = _Notifier()
        self.waiters: dict[int, TaskWaiter] = {}
        # Lists of time, number and sleeper; without the sleeper if it has been woken.
        self._timers: list[list[Any]] = []
        self._sequence = itertools.count()
        self._count = 0

    @abstractmethod
    def now(self) -> float:
        """Returns the time of the event loop."""

    @abstractmethod
    def set_timer(self, at: float) -> None:
        """Has the event loop call `ring` at that time, and not at an earlier one."""

    @abstractmethod
    def make_event(self) -> Any:
        """Returns what a task waits for."""

    @abstractmethod
    def set_event(self, event: Any) -> None:
        """Ends the waiting for an event."""

    @abstractmethod
    async def wait(self, event: Any) -> None:
        """Waits for an event."""

    @abstractmethod
    async def with_timeout(self, seconds: float, coroutine: Coroutine[Any, Any, T]) -> T:
        """Runs a coroutine, or raises a TimeoutError."""

    @abstractmethod
    async def run_in_thread(self, function: Callable[..., T], *args: Any) -> T:
        """Runs a function in a thread. If the task is cancelled, nobody waits for it."""

    @abstractmethod
    def start(self, function: Callable[..., Coroutine[Any, Any, None]], *args: Any) -> None:
        """Starts a task that goes on if the one that runs now is cancelled."""

    def wake(self, tokens: list[int]) -> None:
        """Wakes the tasks that the notifier names."""
        for token in tokens:
            if waiter := self.waiters.get(token):
                waiter.wake()

    def close(self) -> None:
        """Frees the notifier's sockets now, and not when the garbage is collected."""
        del self.notifier

    def fire_timers(self) -> None:
        """Wakes the tasks whose time has come."""
        now = self.now()
        while self._timers and (self._timers[0][0] <= now or self._timers[0][2] is None):
            waiter = heapq.heappop(self._timers)[2]
            if waiter is not None:
                waiter.wake()
        if self._timers:
            self.set_timer(self._timers[0][0])

    def add(self, waiter: "TaskWaiter", seconds: float) -> list[Any]:
        timer: list[Any] = [self.now() + min(seconds, MAX_SLEEP_S), next(self._sequence), waiter]
        heapq.heappush(self._timers, timer)
        self._count += 1
        if self._timers[0] is timer:
            self.set_timer(timer[0])
        return timer

    def remove(self, timer: list[Any]) -> None:
        timer[2] = None
        self._count -= 1
        if len(self._timers) > 2 * self._count + MAX_STALE_TIMERS:
            self._timers = [timer for timer in self._timers if timer[2] is not None]
            heapq.heapify(self._timers)


class AsyncioScheduler(Scheduler):
    """The sleeping tasks of an event loop of asyncio."""

    _timer: "asyncio.TimerHandle | None" = None

    def __init__(self, loop: "asyncio.AbstractEventLoop") -> None:
        super().__init__(loop)
        self._tasks: set[asyncio.Task[None]] = set()
        # In a context of its own, or the event loop would keep the variables of the first task.
        Context().run(Watcher(self).start)

    def now(self) -> float:
        return float(self.loop.time())

    def set_timer(self, at: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self.loop.call_at(at, self.fire_timers)

    def make_event(self) -> "asyncio.Future[None]":
        event: asyncio.Future[None] = self.loop.create_future()
        return event

    def set_event(self, event: "asyncio.Future[None]") -> None:
        if not event.done():
            event.set_result(None)

    async def wait(self, event: "asyncio.Future[None]") -> None:
        await event

    async def with_timeout(self, seconds: float, coroutine: Coroutine[Any, Any, T]) -> T:
        try:
            return await asyncio.wait_for(coroutine, seconds)
        except asyncio.TimeoutError as error:  # A class of its own before 3.11.
            raise TimeoutError from error

    async def run_in_thread(self, function: Callable[..., T], *args: Any) -> T:
        return await asyncio.to_thread(function, *args)

    def start(self, function: Callable[..., Coroutine[Any, Any, None]], *args: Any) -> None:
        task = self.loop.create_task(function(*args))
        # The event loop does not keep its tasks.
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)


class Watcher:
    """Reads the notifier. Only the event loop keeps this object, so it ends when the loop is closed."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler

    def start(self) -> None:
        """Has the event loop watch the notifier. Polls it as long as a file descriptor or thread is lacking."""
        loop = self._scheduler.loop
        try:
            try:
                loop.add_reader(self._scheduler.notifier.fileno(), self.read)
            except NotImplementedError:
                threading.Thread(target=self.read_in_thread, name="ratelimit", daemon=True).start()
        except (OSError, RuntimeError):
            self.read()
            loop.call_later(POLL_S, self.start)

    def read(self) -> None:
        self._scheduler.wake(self._scheduler.notifier.take())

    def read_in_thread(self) -> None:
        """Does the same for an event loop that cannot watch a socket, as the default one on Windows."""
        scheduler = self._scheduler
        # The error of an event loop that is closed.
        with suppress(RuntimeError):
            while not scheduler.loop.is_closed():
                wait_for(scheduler.notifier, 0.2)
                if tokens := scheduler.notifier.take():
                    scheduler.loop.call_soon_threadsafe(scheduler.wake, tokens)

    def __del__(self) -> None:
        # Tasks that are left never run again, so they must not hold up others.
        for waiter in list(self._scheduler.waiters.values()):
            waiter.call.cancel()
        self._scheduler.close()


class TaskWaiter:
    """A task that sleeps until something wakes it, or the time is over."""

    __slots__ = ("_event", "_scheduler", "call")

    def __init__(self, scheduler: Scheduler, call: "_Call[Any]") -> None:
        self._scheduler = scheduler
        self._event = scheduler.make_event()
        self.call = call
        scheduler.waiters[id(self)] = self
        call.notify(scheduler.notifier, id(self))

    def end(self) -> None:
        del self._scheduler.waiters[id(self)]
        self.call.cancel()

    def wake(self) -> None:
        """Ends the sleep, or the next one if the task does not sleep."""
        self._scheduler.set_event(self._event)

    async def sleep(self, seconds: float) -> None:
        timer = self._scheduler.add(self, seconds)
        try:
            await self._scheduler.wait(self._event)
        finally:
            self._scheduler.remove(timer)
        self._event = self._scheduler.make_event()


schedulers: weakref.WeakValueDictionary[int, Scheduler] = weakref.WeakValueDictionary()
"""The alarms of each event loop. They keep it, so no other one gets its `id`."""


def current() -> Scheduler:
    """Returns the alarms of the running event loop."""
    loop = running()
    scheduler = schedulers.get(id(loop))
    if scheduler is None or scheduler.notifier.is_inherited():
        if "asyncio" in sys.modules and isinstance(loop, asyncio.AbstractEventLoop):
            scheduler = AsyncioScheduler(loop)
        else:
            from ._trio import TrioScheduler

            scheduler = TrioScheduler(loop)
        schedulers[id(loop)] = scheduler
    return scheduler


def running() -> Any:
    """Returns the event loop of asyncio that runs in this thread, or the token of trio; None if there is none."""
    trio = sys.modules.get("trio")
    if trio is not None:
        with suppress(RuntimeError):
            return trio.lowlevel.current_trio_token()
    return asyncio._get_running_loop()


async def finish(call: "T | _Call[T]", stores: Stores | None = None) -> T:
    """Waits until a call has an answer, and returns it. A task that is cancelled ends the call."""
    if type(call) is not _Call:
        start_jobs(stores)
        trio = sys.modules.get("trio")
        if trio is not None and isinstance(running(), trio.lowlevel.TrioToken):
            await trio.lowlevel.cancel_shielded_checkpoint()
        return call
    waiter = TaskWaiter(current(), call)
    try:
        while True:
            step = call.poll()
            if type(step) is float:
                start_jobs(stores)
                await waiter.sleep(step)
            elif type(step) is tuple and stores and stores._function:
                await stores._function.count_async(call, step[0], step[1:])
            else:
                return cast(T, step)
    finally:
        waiter.end()
        start_jobs(stores)


def start_jobs(stores: Stores | None) -> None:
    """Starts what calls have left for the user's clients of Redis.

    Each job is a task, so the answer to a call that was cancelled still arrives, and its permits are given back.
    """
    for client in stores._clients if stores else ():
        # No event loop runs if the task of a closed one is collected.
        while running() is not None and (job := client._outbox.take()):
            scheduler = current()
            if isinstance(job, _Command):
                scheduler.start(client._run_async, job, scheduler)
            else:
                scheduler.start(finish, job, stores)
