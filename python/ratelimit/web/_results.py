"""Tells Django views from other decorated functions, whose callers would take a 429 response for a truthy result."""

import functools
from inspect import isfunction
from typing import Any
from weakref import WeakKeyDictionary

from ._report import report_once


class Results:
    """What a function with `@limit.django` is known to return."""

    __slots__ = ("are_responses", "name")

    def __init__(self, function: Any) -> None:
        self.name = f"{function.__module__}.{getattr(function, '__qualname__', type(function).__name__)}"
        self.are_responses: bool | None = None
        """None before the first result, and False for good after one that was not a response."""
        if getattr(function, "__annotations__", {}).get("return") in (bool, "bool") and not is_decorated(function):
            self.record(is_response=False)

    def record(self, is_response: bool) -> bool:
        """Notes a result, and returns `is_response`."""
        if not is_response:
            self.are_responses = False
            report_once(
                f"wrong_result: {self.name} has @limit.django but does not return a response, so its denials are "
                "raised as RateLimited. Put the limit on the view, or use limiter.guard(key) in the function"
            )
        elif self.are_responses is None:
            self.are_responses = True
        return is_response


def is_decorated(function: Any) -> bool:
    """Returns whether the annotations may be those of a wrapped function, whose result the wrapper converts."""
    return hasattr(function, "__wrapped__")


of_methods: "WeakKeyDictionary[Any, Results]" = WeakKeyDictionary()


def results_of(function: Any) -> Results:
    """Returns the record of a function. `method_decorator` decorates anew for each call, so a method's is stored."""
    inner = function
    while isfunction(inner) and is_decorated(inner):
        inner = vars(inner).get("__wrapped__")
    method = getattr(inner, "__wrapped__", None) if isinstance(inner, functools.partial) else None
    # Views inherit one `dispatch`, so a record of it would mix their results.
    if not isfunction(method) or method.__name__ == "dispatch":
        return Results(function)
    return of_methods.get(method) or of_methods.setdefault(method, Results(method))
