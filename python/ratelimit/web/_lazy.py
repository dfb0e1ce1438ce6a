"""Accepts a lazy proxy, such as Werkzeug's `LocalProxy` or Django's `SimpleLazyObject`, in place of a function.

Validation inspects each function at startup, when a proxy may have no target yet.
"""

from collections.abc import Mapping
from functools import partial
from types import FunctionType, MethodType, NoneType
from typing import Any, TypeVar, cast

from .._right_call import is_function
from ._function import OF_THE_REQUEST, takes_no_arguments

M = TypeVar("M", bound=Mapping[str, Any])

FUNCTION_OPTIONS = (*OF_THE_REQUEST, "refund_if", "on_denied")
NEEDED_AT_ONCE = ("store", "clock")
"""The limiter is created from these, so they cannot wait for a request."""


class LazyFunction:
    """Calls the current target of a proxy. Inspecting or comparing it does not touch the proxy."""

    def __init__(self, option: str, proxy: object) -> None:
        self._option = option
        self._proxy = proxy
        self._inspected: tuple[object, bool] = (None, False)
        """The latest target, and whether it takes no arguments. Reading a signature is slow."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, LazyFunction) and other._proxy is self._proxy

    def __hash__(self) -> int:
        return id(self._proxy)

    def __call__(self, *given: Any) -> Any:
        function = target_of(self._proxy)
        if not is_function(function):
            raise TypeError(
                f"{self._option} is a {type(self._proxy).__name__} for {function.__class__.__name__}, must stand for a "
                f"function. Give {self._option} a function that returns the value"
            )
        inspected, is_bare = self._inspected
        if inspected is not function or function is self._proxy:
            is_bare = self._option in OF_THE_REQUEST and takes_no_arguments(function)
            self._inspected = (function, is_bare)
        return function() if is_bare else function(*given)


def target_of(proxy: Any) -> Any:
    """Returns the object behind a proxy, or the proxy if it does not reveal that."""
    # Public in Werkzeug and Celery, despite its name.
    if hasattr(proxy, "_get_current_object"):
        return proxy._get_current_object()
    return proxy.__call__.__self__ if forwards_only_attributes(proxy) else proxy


def forwards_only_attributes(value: object) -> bool:
    """Returns whether a value stands for a function but cannot be called itself, like a `SimpleLazyObject`."""
    return not callable(value) and hasattr(value, "__call__")  # noqa: B004


def is_unbound(value: object) -> bool:
    """Returns whether a value is a proxy that has no target now. Its own code decides what it raises then."""
    try:
        getattr(value, "__code__", None)
        return value is not None and value.__class__ is NoneType
    except Exception:
        return True


def stands_for_function(value: object) -> bool:
    """Returns whether a value is a proxy that is bound to a function now. Its target may change."""
    if value.__class__ is type(value) or hasattr(value, "_is_key_source"):
        return False
    target = target_of(value)
    if forwards_only_attributes(value):
        return is_function(target)
    # Other callables keep their own errors, as for `RateLimit(current_app)`.
    return target is not value and isinstance(target, (FunctionType, MethodType, partial))


def defer(option: str, value: Any) -> Any:
    """Returns an option's value with a `LazyFunction` in place of each proxy for a function."""
    if is_unbound(value) or stands_for_function(value):
        return LazyFunction(option, value)
    if option in ("key", "skip") and isinstance(value, (list, tuple)):
        return [defer(option, item) for item in value]
    return value


def defer_options(options: M) -> M:
    """Applies `defer` to all options that can be a function."""
    for name in NEEDED_AT_ONCE:
        if is_unbound(options.get(name)):
            raise TypeError(
                f"{name} is an unbound {type(options[name]).__name__}, must be known when it is given. Declare the "
                f"limit in a Limits group, and call its configure({name}=...) at startup"
            )
    deferred = {name: defer(name, value) for name, value in options.items() if name in FUNCTION_OPTIONS}
    return cast(M, {**options, **deferred})
