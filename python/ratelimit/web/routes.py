"""What an application-wide limit needs to know about a route: its name, and whether it is exempt."""

import functools
import inspect
import sys
from enum import IntEnum
from typing import Any, ClassVar, NamedTuple, TypeVar

T = TypeVar("T")

MARK = "ratelimit_exempt"
"""The attribute that exempts a view from the default limits. `functools.wraps` copies it to outer decorators."""
OVERRIDDEN = "ratelimit_overridden"
"""The attribute of a view that has limits which may override the defaults."""
OVERRIDDEN_BY = "ratelimit_overridden_by_"
"""Each of those limits has an attribute with this prefix. Stacked `method_decorator`s would overwrite a list."""


class Marks:
    """Tracks whether any view in this process may be marked. Until one is, route lookups are skipped."""

    exist: ClassVar[bool] = False


class Exemption(IntEnum):
    """Which default limits do not apply to a route. Of several marks, the highest counts."""

    NONE = 0
    OVERRIDABLE = 1
    """The route has a limit with `override_defaults`."""
    ALL = 2
    """The route has `@exempt`."""


class Route(NamedTuple):
    """The route of a request."""

    name: str
    """Identical in all processes, and independent of the values of path parameters."""
    exemption: Exemption = Exemption.NONE
    is_static: bool = False
    pattern: str = ""
    """The path as the route declares it, for logs."""


NO_ROUTE = Route("-")
"""Unmatched requests share one counter, so a client cannot get a fresh limit by inventing paths."""


def exempt(view: T) -> T:
    """Exempts a view from the limits of its application or blueprint. The view's own limits still apply.

    The decorator can go above or below the route decorator.

    Args:
        view: A view function, a class-based view or a Flask blueprint. Subclasses do not inherit the exemption.

    Returns:
        The same view.

    Raises:
        TypeError: `view` is none of these. For other groups of routes, use the `skip` option.

    Examples:
        >>> from ratelimit.web import exempt
        >>> @exempt
        ... def health() -> str:
        ...     return "ok"
    """
    marked: Any = getattr(view, "__func__", view)
    # Ninja's `decorate_view` passes a method that all operations have in common.
    marked = getattr(getattr(view, "__self__", None), "view_func", marked)
    flask = sys.modules.get("flask")
    # Django's `method_decorator` passes a partial.
    is_view = inspect.isfunction(marked) or isinstance(marked, (type, functools.partial))
    if not (is_view or (flask and isinstance(marked, flask.Blueprint))):
        rule = "must be a view or a blueprint of Flask. For other groups of routes give skip to the limit"
        raise TypeError(f"exempt got {type(view).__name__}, {rule}")
    setattr(marked, MARK, True)
    Marks.exist = True
    return view


def mark_override(view: object, limit: object) -> None:
    vars(view).update({OVERRIDDEN: True, f"{OVERRIDDEN_BY}{id(limit)}": limit})


def exemption_of(method: str, *views: Any) -> Exemption:
    """Returns the highest exemption among objects. Subclasses do not inherit one, or they would lose their limit."""
    found = Exemption.NONE
    for view in views:
        attributes = getattr(view, "__dict__", {})
        if attributes.get(MARK) is True:
            return Exemption.ALL
        if OVERRIDDEN in attributes:
            for name in tuple(attributes):
                if name.startswith(OVERRIDDEN_BY) and attributes[name]._replaces_defaults(method):
                    found = Exemption.OVERRIDABLE
    return found


def exemption_of_view(view: Any, view_class: Any, method: str) -> Exemption:
    """Returns the exemption of a view, its class, or the class's handler for the HTTP method."""
    if view_class is None:
        return exemption_of(method, view)
    return exemption_of(method, view, view_class, handler_of(view_class, method))


def handler_of(view_class: Any, method: str) -> Any:
    """Returns the function of a view class for an HTTP method, or None."""
    return getattr(view_class, "get" if method == "HEAD" and not hasattr(view_class, "head") else method.lower(), None)


def undecorated(function: Any) -> Any:
    """Returns the function behind all decorators, and behind a bound method."""
    inner = inspect.unwrap(function)
    return getattr(inner, "__func__", inner)
