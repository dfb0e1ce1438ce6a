"""The interfaces that raise on a denial: the context manager and the decorator."""

import ast
import functools
import inspect
import re
import warnings
from collections.abc import Callable
from types import TracebackType
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar, cast

from ._ratelimit import Decision, _Handle

if TYPE_CHECKING:
    from ._handle import Handle, Key

P = ParamSpec("P")
R = TypeVar("R")


class RateLimited(Exception):
    """Raised when a guard, a slot or a decorated function is denied. `check` and `allow` never raise it.

    Args:
        decision: The denial.
        key: The key that was denied.

    Examples:
        >>> import ratelimit
        >>> limiter = ratelimit.Limiter("1/minute", clock=ratelimit.ManualClock(15_000))
        >>> with limiter.guard("ada"):
        ...     print("hello")
        hello
        >>> try:
        ...     with limiter.guard("ada"):
        ...         print("not reached")
        ... except ratelimit.RateLimited as refused:
        ...     print(refused, "/", refused.retry_after)
        denied: the limit is 1, try again in 45 s / 45.0
    """

    def __init__(self, decision: Decision, key: "Key") -> None:
        if isinstance(decision, str):
            decision = decision_from(decision)
        super().__init__(decision, key)
        self.decision = decision
        """The denial."""
        self.key = key
        """The key that was denied."""

    @property
    def retry_after(self) -> float | None:
        """The seconds until a retry can succeed, or None if waiting cannot help."""
        return getattr(self.decision, "retry_after", None)

    def __str__(self) -> str:
        if isinstance(self.decision, str):
            return self.decision
        wait = self.retry_after
        # Not rounded to whole seconds: a retry that is slightly early is denied again.
        seconds = "" if wait is None else f"{wait:.3f}".rstrip("0").rstrip(".")
        advice = f"try again in {seconds} s" if seconds else "waiting does not help"
        return f"{self.decision.kind}: the limit is {self.decision.limit}, {advice}"


def decision_from(text: str) -> Any:
    """Parses a decision's `repr`, from which Celery rebuilds the exception. Other strings are returned unchanged."""
    try:
        return Decision(**{name: ast.literal_eval(value) for name, value in re.findall(r"(\w+)=('?\w+'?)", text)})
    except (SyntaxError, TypeError, ValueError):
        return text


class Guard:
    """A context manager that takes permits on entry, or raises `RateLimited`.

    Get one from a limiter's `guard` or `slot`. It supports `with` and `async with`, and yields the decision. It is
    reusable, and each entry takes permits. Permits are not refunded on exit, even after an exception.

    Args:
        limiter: The limiter to take permits from.
        key: Who or what is limited: a str, int, bytes, or a tuple of these.
        cost: The number of permits per entry.
        **timeout: Pass `timeout=seconds` or `timeout=None` to wait for the permits. By default entry does not wait.
    """

    def __init__(self, limiter: "Handle", key: "Key", cost: int, **timeout: float | None) -> None:
        self._limiter = limiter
        self._key = key
        self._cost = cost
        self._timeout = timeout
        """Holds `timeout` if entry waits for permits, and is otherwise empty."""

    def __bool__(self) -> bool:
        advice = "write `with` before it, or test `check` or `consume`"
        warnings.warn(f"a guard or slot in an `if` is always true and limits nothing: {advice}", RuntimeWarning, 2)
        return True

    def __enter__(self) -> Decision:
        if self._timeout:
            return require(self._limiter.consume(self._key, self._cost, **self._timeout), self._key)
        return require(self._limiter.check(self._key, self._cost), self._key)

    def __exit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, at: TracebackType | None
    ) -> None:
        return None

    async def __aenter__(self) -> Decision:
        if self._timeout:
            return require(await self._limiter.aconsume(self._key, self._cost, **self._timeout), self._key)
        return require(await self._limiter.acheck(self._key, self._cost), self._key)

    async def __aexit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, at: TracebackType | None
    ) -> None:
        return None


def require(decision: Decision, key: "Key") -> Decision:
    """Raises RateLimited unless the call was allowed."""
    if not decision:
        raise RateLimited(decision, key)
    return decision


def decorate(
    limiter: "Handle | Callable[..., Handle]",
    function: Callable[P, R],
    key: "Key | Callable[..., Key] | None",
    cost: int | Callable[..., int],
) -> Callable[P, R]:
    """Wraps a function so that each call takes permits first."""
    if not callable(function):
        raise TypeError(f"function is {type(function).__name__}, must be callable")
    given = name_of(function) if key is None else key

    def read(args: tuple[Any, ...], options: dict[str, Any]) -> "tuple[Handle, Key, int]":
        chosen = limiter(*args, **options) if callable(limiter) else limiter
        if not isinstance(chosen, _Handle):
            raise TypeError(f"policies returned {type(chosen).__name__}, must return a limiter: api.with_limits(text)")
        call_key = given(*args, **options) if callable(given) else given
        return chosen, call_key, cost(*args, **options) if callable(cost) else cost

    if inspect.iscoroutinefunction(function):

        @functools.wraps(function)
        async def limited_coroutine(*args: P.args, **options: P.kwargs) -> Any:
            chosen, call_key, permits = read(args, options)
            require(await chosen.acheck(call_key, permits), call_key)
            return await function(*args, **options)

        return cast(Callable[P, R], limited_coroutine)

    @functools.wraps(function)
    def limited(*args: P.args, **options: P.kwargs) -> R:
        chosen, call_key, permits = read(args, options)
        require(chosen.check(call_key, permits), call_key)
        return function(*args, **options)

    return limited


# Maps a qualified name to the file and first line of each function that has it.
definitions: dict[str, list[tuple[str, int]]] = {}


def name_of(function: Callable[..., Any]) -> str:
    """Returns a function's default key: its qualified name, numbered if an earlier function has the same name."""
    try:
        name = f"{function.__module__}.{function.__qualname__}"
    except AttributeError:
        raise TypeError(f"key is left out, must be given: {type(function).__name__} has no name to count by") from None
    code = getattr(inspect.unwrap(function), "__code__", None)
    location = (code.co_filename, code.co_firstlineno) if code else ("", 0)
    locations = definitions.setdefault(name, [])
    if location not in locations:
        locations.append(location)
    number = locations.index(location) + 1
    return name if number == 1 else f"{name}-{number}"
