"""The wrappers that the `limit` decorators put around a function."""

import functools
import inspect
import weakref
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import aclosing
from types import EllipsisType
from typing import TYPE_CHECKING, Any, ParamSpec, TypeAlias, TypeVar, cast

from ._guard import require
from ._ratelimit import _Handle
from ._waiting.tasks import running

if TYPE_CHECKING:
    from ._handle import Handle, Key

P = ParamSpec("P")
R = TypeVar("R")

Timeout: TypeAlias = float | EllipsisType | None
"""The longest wait in seconds, None to wait indefinitely, or `...` not to wait."""

# The last form covers the others. They keep strict pyright from reporting a lambda's parameters as unknown.
OfArguments: TypeAlias = Callable[[Any], R] | Callable[[Any, Any], R] | Callable[[Any, Any, Any], R] | Callable[..., R]
"""A function that receives the arguments of the decorated function's call."""


class Permits:
    """Takes the permits for one call of a decorated function, or raises `RateLimited`."""

    def __init__(
        self,
        limiter: "Handle | Callable[..., Handle]",
        key: "Key | Callable[..., Key]",
        cost: int | Callable[..., int],
        timeout: Timeout,
    ) -> None:
        if not isinstance(timeout, EllipsisType):
            _Handle._validate_timeout(timeout)
        self._limiter, self._key, self._cost, self._timeout = limiter, key, cost, timeout

    def take(self, args: tuple[Any, ...], options: dict[str, Any]) -> None:
        limiter, key, cost = self._read(args, options)
        if isinstance(self._timeout, EllipsisType):
            require(limiter.check(key, cost), key)
        else:
            require(limiter.consume(key, cost, timeout=self._timeout), key)

    async def atake(self, args: tuple[Any, ...], options: dict[str, Any]) -> None:
        limiter, key, cost = self._read(args, options)
        if isinstance(self._timeout, EllipsisType):
            require(await limiter.acheck(key, cost), key)
        else:
            require(await limiter.aconsume(key, cost, timeout=self._timeout), key)

    def charge(self, args: tuple[Any, ...], options: dict[str, Any]) -> None:
        """Counts work that is already done. A denial would lose its result."""
        limiter, key, cost = self._read(args, options)
        limiter.charge(key, cost)

    def _read(self, args: tuple[Any, ...], options: dict[str, Any]) -> "tuple[Handle, Key, int]":
        limiter = self._limiter(*args, **options) if callable(self._limiter) else self._limiter
        if not isinstance(limiter, _Handle):
            raise TypeError(
                f"policies returned {type(limiter).__name__}, must return a limiter: api.with_limits(text), where api "
                "is a limiter and text a policy string"
            )
        key = self._key(*args, **options) if callable(self._key) else self._key
        return limiter, key, self._cost(*args, **options) if callable(self._cost) else self._cost


def decorate(
    limiter: "Handle | Callable[..., Handle]",
    function: Callable[P, R],
    key: "Key | Callable[..., Key] | None",
    cost: int | Callable[..., int],
    timeout: Timeout,
) -> Callable[P, R]:
    """Wraps a function so that each call takes permits first."""
    if not callable(function):
        raise TypeError(f"function is {type(function).__name__}, must be callable")
    permits = Permits(limiter, name_of(function) if key is None else key, cost, timeout)
    wrap = choose_wrapper(function, waits=timeout is not ...)
    return cast(Callable[P, R], functools.wraps(function)(wrap(function, permits)))


def choose_wrapper(function: Callable[..., Any], *, waits: bool) -> Callable[[Callable[..., Any], Permits], Any]:
    """Chooses the wrapper for a kind of function, so that a wait never blocks an event loop."""
    if inspect.iscoroutinefunction(function):
        return wrap_coroutine
    if not waits:
        return wrap_sync
    call = type(function).__call__
    if inspect.isasyncgenfunction(function) or inspect.isasyncgenfunction(call):
        return wrap_async_generator
    if inspect.iscoroutinefunction(call):
        return wrap_coroutine
    inner = inspect.unwrap(function)
    if inspect.isasyncgenfunction(inner):
        advice = "put the decorator with timeout directly above `async def`"
        raise TypeError(f"function wraps an async generator, so a wait would block the event loop: {advice}")
    return wrap_either if inspect.iscoroutinefunction(inner) else wrap_unknown


def wrap_sync(function: Callable[..., Any], permits: Permits) -> Any:
    def limited(*args: Any, **options: Any) -> Any:
        permits.take(args, options)
        return function(*args, **options)

    return limited


def wrap_coroutine(function: Callable[..., Awaitable[Any]], permits: Permits) -> Any:
    async def limited(*args: Any, **options: Any) -> Any:
        await permits.atake(args, options)
        return await function(*args, **options)

    return limited


def wrap_unknown(function: Callable[..., Any], permits: Permits) -> Any:
    """Wraps a plain function, which may only create its work: a coroutine or an async generator.

    That shows only in a result. After such a result, the next call takes its permits when the work starts.
    """
    is_lazy = False

    def limited(*args: Any, **options: Any) -> Any:
        nonlocal is_lazy
        has_permits = not is_lazy
        if has_permits:
            permits.take(args, options)
        result = function(*args, **options)
        is_lazy = inspect.iscoroutine(result) or inspect.isasyncgen(result)
        if has_permits:
            return result
        if inspect.isasyncgen(result):
            return wrap_async_generator(lambda *_, **__: result, permits)(*args, **options)
        if not inspect.iscoroutine(result):
            permits.charge(args, options)
            return result
        paced = wrap_coroutine(lambda *_, **__: result, permits)(*args, **options)
        # After a denial or a cancellation, Python would warn that the result was never awaited.
        weakref.finalize(paced, result.close).atexit = False
        return paced

    return limited


def wrap_either(function: Callable[..., Any], permits: Permits) -> Any:
    """Wraps a sync wrapper of a coroutine function. It may run its own event loop, but not inside a running one."""
    in_thread, in_loop = wrap_unknown(function, permits), wrap_coroutine(function, permits)

    def limited(*args: Any, **options: Any) -> Any:
        return (in_thread if running() is None else in_loop)(*args, **options)

    return limited


def wrap_async_generator(function: Callable[..., AsyncGenerator[Any, Any]], permits: Permits) -> Any:
    return async_generator_within(function, functools.partial(Paid, permits))


class Paid:
    """Takes a call's permits on entry. As a generator, an event loop's shutdown could close it before its user."""

    def __init__(self, permits: Permits, args: tuple[Any, ...], options: dict[str, Any]) -> None:
        self._take = functools.partial(permits.atake, args, options)

    async def __aenter__(self) -> None:
        await self._take()

    async def __aexit__(self, *raised: object) -> None:
        return None


def async_generator_within(function: Callable[..., AsyncGenerator[Any, Any]], context: Callable[..., Any]) -> Any:
    """Wraps an async generator function so that it runs within `context(args, options)`."""

    async def limited(*args: Any, **options: Any) -> AsyncGenerator[Any, Any]:
        async with context(args, options), aclosing(function(*args, **options)) as generator:
            # Async generators have no `yield from`.
            step = generator.asend(None)
            while True:
                try:
                    item = await step
                except StopAsyncIteration:
                    return
                try:
                    step = generator.asend((yield item))
                except GeneratorExit:
                    raise
                except BaseException as thrown:
                    step = generator.athrow(thrown)

    return limited


# Maps a qualified name to the file and first line of each function that has it.
definitions: dict[str, list[tuple[str, int]]] = {}


def name_of(function: Callable[..., Any]) -> str:
    """Returns a function's default key: its qualified name, numbered if an earlier function has the same name."""
    try:
        # A child that multiprocessing spawns imports the main script under another name.
        module = "__main__" if function.__module__ == "__mp_main__" else function.__module__
        name = f"{module}.{function.__qualname__}"
    except AttributeError:
        raise TypeError(f"key is left out, must be given: {type(function).__name__} has no name to count by") from None
    code = getattr(inspect.unwrap(function), "__code__", None)
    location = (code.co_filename, code.co_firstlineno) if code else ("", 0)
    locations = definitions.setdefault(name, [])
    if location not in locations:
        locations.append(location)
    number = locations.index(location) + 1
    return name if number == 1 else f"{name}-{number}"
