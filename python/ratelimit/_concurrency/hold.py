"""The context manager and decorator that `Concurrency.hold` returns."""

import functools
import inspect
from collections.abc import Callable
from contextlib import AsyncContextDecorator, ContextDecorator
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar, cast

from .._decorate import async_generator_within
from .._guard import require
from .._ratelimit import Decision, _Handle
from .lease import Lease
from .streams import warn_if_stream

if TYPE_CHECKING:
    from . import Concurrency

P = ParamSpec("P")
R = TypeVar("R")

FROM_CONTEXTMANAGER = ContextDecorator, AsyncContextDecorator


class Hold:
    """Holds a place for a block or for each call of a function. It is reusable, and each entry takes a place."""

    __slots__ = ("_jobs", "_key", "_leases", "_timeout")

    def __init__(self, jobs: "Concurrency", key: Any, timeout: float | None) -> None:
        self._jobs, self._key, self._timeout = jobs, key, timeout
        # They have one key, so it does not matter which of them an exit releases.
        self._leases: list[Lease] = []

    def __bool__(self) -> bool:
        raise TypeError("hold in an `if` limits nothing: write `with` before it, and catch RateLimited")

    def __enter__(self) -> Decision:
        return self._keep(self._jobs._acquire(self._key, self._timeout))

    def __exit__(self, *raised: object) -> None:
        self._leases.pop().release()

    async def __aenter__(self) -> Decision:
        return self._keep(await self._jobs._aacquire(self._key, self._timeout))

    async def __aexit__(self, *raised: object) -> None:
        await self._leases.pop().arelease()

    def _keep(self, lease: Lease) -> Decision:
        require(lease.decision, self._key)
        self._leases.append(lease)
        return lease.decision

    def __call__(self, function: Callable[P, R]) -> Callable[P, R]:
        if not callable(function):
            raise TypeError(f"function is {type(function).__name__}, must be callable; write @jobs.hold(key)")
        _Handle._validate_timeout(self._timeout)
        return cast(Callable[P, R], functools.wraps(function)(self._wrap(function)))

    def _of_call(self, args: tuple[Any, ...], options: dict[str, Any]) -> "Hold":
        return Hold(self._jobs, self._key(*args, **options) if callable(self._key) else self._key, self._timeout)

    def _wrap(self, function: Callable[..., Any]) -> Any:
        inner = inspect.unwrap(function)
        hides_generator = inspect.isgeneratorfunction(inner) or inspect.isasyncgenfunction(inner)

        def plain(*args: Any, **options: Any) -> Any:
            with self._of_call(args, options):
                result = function(*args, **options)
            if inspect.iscoroutine(result) or (hides_generator and inspect.isgenerator(result)):
                result.close()
            elif not (inspect.isasyncgen(result) or (hides_generator and isinstance(result, FROM_CONTEXTMANAGER))):
                warn_if_stream(function, result)
                return result
            advice = "put @jobs.hold(key) directly above the `def` that does the work"
            raise TypeError(f"function returned {type(result).__name__}, which would run without a place: {advice}")

        def generator(*args: Any, **options: Any) -> Any:
            with self._of_call(args, options):
                return (yield from function(*args, **options))

        async def coroutine(*args: Any, **options: Any) -> Any:
            async with self._of_call(args, options):
                result = await function(*args, **options)
            warn_if_stream(function, result)
            return result

        forms = function, type(function).__call__
        if any(map(inspect.isasyncgenfunction, forms)):
            return async_generator_within(function, self._of_call)
        if any(map(inspect.iscoroutinefunction, forms)):
            return coroutine
        return generator if any(map(inspect.isgeneratorfunction, forms)) else plain
