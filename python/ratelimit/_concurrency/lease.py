"""A held place of a concurrency limit, and its renewal through a user-supplied client."""

import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from contextvars import Context
from functools import partial
from typing import TYPE_CHECKING, Any, cast

from .._ratelimit import _Call, _Command, _Lease
from .._store import ClientStore
from .._swap import SwapStore
from .._through import RedisThrough
from .._waiting import tasks
from .._waiting.sleep import Stores, finish

if TYPE_CHECKING:
    from . import Concurrency


class Lease:
    """The result of an acquire. Releasing is idempotent, and a cancellation does not stop it."""

    __slots__ = ("_jobs", "_native", "decision")

    def __init__(self, jobs: "Concurrency", native: _Lease) -> None:
        self._jobs, self._native, self.decision = jobs, native, native.decision

    def release(self) -> None:
        finish(self._native.release(), self._jobs._wide)

    async def arelease(self) -> None:
        # No loop is running when a task of a closed loop is garbage collected.
        if tasks.running() is None:
            self.abandon()
        else:
            await tasks.finish(self._native.release(), self._jobs._wide)

    def abandon(self) -> None:
        """Releases without waiting for the store, which is safe in a finalizer."""
        self._native.release()


class ClientLease(Lease):
    """A lease in a user-supplied client. Its jobs need a Python thread, or the event loop of an async client."""

    __slots__ = ("_is_held", "_loop")

    def __init__(self, jobs: "Concurrency", native: _Lease) -> None:
        super().__init__(jobs, native)
        self._is_held = bool(self.decision)
        [client] = jobs._clients
        self._loop = tasks.running() if client._is_async else None
        loop_id = 0 if self._loop is None else tasks.current().loop_id
        # A quarter of the client's connections stays free for acquires and releases.
        if renewer := native.renew(loop_id, client._max_concurrency * 3 // 4):
            try:
                self._in_background(lambda: renewer, finish if isinstance(client, SwapStore) else finish_in_parallel)
            except RuntimeError as error:
                # The limit's next lease tries again for all.
                native.warn_of_missing_thread(str(error))

    def release(self) -> None:
        if self._loop is None:
            self._is_held = False
            super().release()
        else:
            self.abandon()

    async def arelease(self) -> None:
        if tasks.running() is not None:
            self._is_held = False
        await super().arelease()
        # The release has woken the task that renews this loop's leases. The loop may stop with this job, before it
        # would read the notifier, and that task must end first.
        if self._loop is not None and self._loop is tasks.running():
            tasks.current().read_notifier()

    def abandon(self) -> None:
        # Not on this thread: a finalizer can interrupt the client while it holds a lock.
        if self._is_held and not sys.is_finalizing():
            self._is_held = False
            # Without a thread or a loop, the lease expires.
            with suppress(RuntimeError):
                self._in_background(self._native.release, finish)

    __del__ = abandon

    def _in_background(self, begin: Callable[[], Any], drive: Callable[[Any, Stores], None]) -> None:
        """Begins and finishes a call elsewhere, without keeping this lease or a request's context alive."""
        stores, loop = self._jobs._wide, self._loop

        def start_task() -> None:
            tasks.current().start(tasks.finish, begin(), stores)

        if loop is None:
            start_thread(lambda: drive(begin(), stores))
        else:
            Context().run(getattr(loop, "run_sync_soon", None) or loop.call_soon_threadsafe, start_task)


class SwapLease(ClientLease):
    """A lease in a swap store with sync functions. The store's own threads run them, so a release needs no other."""

    __slots__ = ()

    abandon = __del__ = Lease.abandon


def start_thread(function: Callable[[], object]) -> None:
    threading.Thread(target=function, name="ratelimit-lease", daemon=True).start()


def finish_in_parallel(call: "_Call[Any]", stores: Stores) -> None:
    """Blocks until a call completes. The store's threads send its commands, because a sync client blocks for each."""
    client = cast(RedisThrough, stores._clients[0])

    def dispatch() -> bool:
        # Taken first, because greenlets share an outbox and starting a thread yields to them.
        jobs = list(iter(client._outbox.take, None))
        for job in jobs:
            run: Callable[[], object]
            if isinstance(job, _Command):
                run, start = partial(client._run, job), client._threads.post
            else:
                # It waits for a late reply, which must not take one of the store's threads from a command.
                run, start = partial(finish, job, stores), start_thread
            try:
                start(run)
            except RuntimeError:  # No thread is available.
                run()
        return bool(jobs)

    finish(call, stores, dispatch)


def lease_class(store: object) -> type[Lease]:
    if isinstance(store, SwapStore) and not store._is_async:
        return SwapLease
    return ClientLease if isinstance(store, ClientStore) else Lease
