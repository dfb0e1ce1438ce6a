"""A context manager that can also decorate tests."""

import functools
import inspect
from collections.abc import Callable
from contextlib import AbstractContextManager, ContextDecorator
from types import TracebackType
from typing import Any, TypeVar, cast

Target = TypeVar("Target", bound=Callable[..., Any])


class Block(AbstractContextManager[None], ContextDecorator):
    """A `with` block, or a decorator that runs each call of a function, or each test of a class, in a new block."""

    def __init__(self, create: Callable[[], AbstractContextManager[None]]) -> None:
        self._create = create
        self._manager = create()

    def __enter__(self) -> None:
        self._manager.__enter__()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._manager.__exit__(kind, error, traceback)

    def __call__(self, func: Target) -> Target:
        if isinstance(func, type):
            self._wrap_tests(func)
            return cast(Target, func)
        return cast(Target, self._wrap(func))

    def _wrap_tests(self, tests: type) -> None:
        # pytest imports this module at every start, and need not load unittest.
        from unittest import TestCase

        if issubclass(tests, TestCase):
            # Each runs one test with its `setUp` and `tearDown`.
            names = ["run", "debug"]
            for name in names:
                if name not in vars(tests):
                    setattr(tests, name, calling_super(tests, name))
        else:
            names = [name for name in dir(tests) if name.startswith(("test", "Test"))]
        for name in names:
            member = inspect.getattr_static(tests, name)
            if isinstance(member, (staticmethod, classmethod)):
                setattr(tests, name, type(member)(self._wrap(member.__func__)))
            elif inspect.isfunction(member):
                setattr(tests, name, self._wrap(member))
            elif isinstance(member, type) and name in vars(tests):
                self._wrap_tests(member)

    def _wrap(self, function: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(function)
        def call(*args: Any, **options: Any) -> Any:
            with self._create():
                return function(*args, **options)

        @functools.wraps(function)
        async def call_async(*args: Any, **options: Any) -> Any:
            with self._create():
                return await function(*args, **options)

        return call_async if inspect.iscoroutinefunction(function) else call


def calling_super(tests: type[Any], name: str) -> Callable[..., Any]:
    """Returns a method that calls the inherited one. A subclass with a second base class may inherit another."""

    def method(self: Any, *args: Any, **options: Any) -> Any:
        return getattr(super(tests, self), name)(*args, **options)

    return method
