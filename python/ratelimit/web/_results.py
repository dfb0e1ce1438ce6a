"""Tells Django views from other decorated functions, whose callers would take a 429 response for a truthy result."""

import functools
from collections.abc import Iterator
from inspect import isfunction, unwrap
from typing import Any, NoReturn
from weakref import WeakKeyDictionary

from django.views import View

from ._report import report_once
from .routes import handler_of, undecorated


class Results:
    """What a function with `@limit.django` is known to return."""

    __slots__ = ("are_responses", "has_raised", "name")

    def __init__(self, function: Any) -> None:
        self.name = f"{function.__module__}.{getattr(function, '__qualname__', type(function).__name__)}"
        self.are_responses: bool | None = None
        """None while that is unknown, and False for good after a result that was not a response."""
        self.has_raised = False
        # The annotations of a wrapper are those of the wrapped function, whose result it may convert.
        annotations = {} if hasattr(function, "__wrapped__") else getattr(function, "__annotations__", {})
        if annotations.get("return") in (bool, "bool"):
            self.record(is_response=False)

    def record(self, is_response: bool) -> bool:
        """Notes a result, and returns `is_response`."""
        if not is_response:
            self.are_responses = False
            warn_of_helper(self.name)
        elif self.are_responses is None:
            self.are_responses = True
        return is_response

    def raises_denials(self, request: Any) -> bool:
        """Returns whether a denial must be raised, because the caller may take a returned one for success."""
        if self.are_responses is None:
            # A check that raises for a wrong password may never have returned, and its caller ignores the result.
            # Without a resolved URL, the caller is a test of a view.
            return self.has_raised and getattr(request, "resolver_match", None) is not None
        return not self.are_responses


def warn_of_helper(name: str) -> None:
    report_once(
        f"wrong_result: {name} has @limit.django but is not a view, so its denials are raised as RateLimited. Put the "
        "limit on the view, or use limiter.guard(key) in the function"
    )


def layers(function: Any) -> Iterator[Any]:
    """Yields a callable and each one that its decorators wrap."""
    yield function
    while isfunction(function) and (function := vars(function).get("__wrapped__")):
        yield function


of_methods: "WeakKeyDictionary[Any, Results]" = WeakKeyDictionary()


def results_of(function: Any) -> Results:
    """Returns the record of a function. `method_decorator` decorates anew for each call, so a method's is stored."""
    *_, inner = layers(function)
    method = getattr(inner, "__wrapped__", None) if isinstance(inner, functools.partial) else None
    # Views inherit one `dispatch`, so a record of it would mix their results.
    if not isfunction(method) or method.__name__ == "dispatch":
        return Results(function)
    return of_methods.get(method) or of_methods.setdefault(method, Results(method))


def is_routed(function: Any, request: Any) -> bool:
    """Returns whether a function is the view that the request's URL resolved to, or a handler of that view's class."""
    view = getattr(getattr(request, "resolver_match", None), "func", None)
    if hasattr(view, "view_class") and getattr(function, "__name__", "") in ("dispatch", *View.http_method_names):
        return True
    return any(layer is function for layer in layers(view))


def is_entry_of_route(function: Any, first: object, request: Any) -> bool:
    """Returns whether Django calls a function on the way to the request's handler. `first` is its first argument."""
    match = getattr(request, "resolver_match", None)
    # Without a resolved URL no handler is running: the caller is a middleware, or a test of a view.
    if match is None or any(layer is function for layer in layers(match.func)):
        return True
    view_class, action = class_and_action(match.func, request.method)
    if type(instance_of(function, first)) is view_class:
        handlers = (getattr(view_class, "dispatch", None), handler_of(view_class, action))
        return any(undecorated(handler) is undecorated(function) for handler in handlers)
    # The `api_view` of REST framework hides its function in a class of the same name.
    names = [(getattr(each, "__module__", None), getattr(each, "__name__", None)) for each in (function, view_class)]
    return view_class is not None and names[0] == names[1]


def class_and_action(view: Any, method: str) -> tuple[Any, str]:
    """Returns a view's class or None, and the HTTP method or, in a viewset of REST framework, its action."""
    view_class = getattr(view, "view_class", None) or getattr(view, "cls", None)
    return view_class, getattr(view, "actions", {}).get(method.lower(), method)


def instance_of(method: Any, first: object) -> object:
    """Returns the instance of a method: its first argument, unless it is already bound."""
    bound = unwrap(method, stop=lambda function: isinstance(function, functools.partial))
    return getattr(getattr(bound, "func", bound), "__self__", first)


class Suspect:
    """Mixed into the 429 of a function that may not be a view. A caller that tests it for truth gets the denial raised.

    A falsy response would not do: it lets the request through in `if denied := check(request): return denied`.
    """

    def __bool__(self) -> NoReturn:
        name, raised = vars(self)["_suspicion"]
        warn_of_helper(name)
        raise raised


@functools.cache
def suspect_class(base: Any) -> Any:
    return type(base.__name__, (base, Suspect), {})


def suspect(response: Any, results: Results, raised: Exception) -> None:
    """Makes a truth test of the response raise."""
    response.__class__ = suspect_class(response.__class__)
    response._suspicion = results.name, raised


def is_suspect(response: Any) -> bool:
    return isinstance(response, Suspect)


def clear_suspicion(response: Any) -> None:
    """Restores a response that has turned out to be a view's, because middleware may test it for truth."""
    response.__class__ = type(response).__bases__[0]
    del response._suspicion
