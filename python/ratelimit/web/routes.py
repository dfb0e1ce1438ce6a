"""What an application-wide limit needs to know about a route: its name, and whether it is exempt."""

import inspect
import sys
from typing import Any, ClassVar, NamedTuple, TypeVar

T = TypeVar("T")

MARK = "ratelimit_exempt"
"""The attribute that exempts a view from the default limits. `functools.wraps` copies it to outer decorators.

Its value is True, or the limit that overrides the defaults.
"""


class Marks:
    """Tracks whether any view in this process may be marked. Until one is, route lookups are skipped."""

    exist: ClassVar[bool] = False


class Route(NamedTuple):
    """The route of a request."""

    name: str
    """Identical in all processes, and independent of the values of path parameters."""
    is_exempt: bool = False
    is_static: bool = False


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
    marked = getattr(view, "__func__", view)
    flask = sys.modules.get("flask")
    if not (inspect.isfunction(marked) or inspect.isclass(marked) or (flask and isinstance(marked, flask.Blueprint))):
        rule = "must be a view or a blueprint of Flask. For other groups of routes give skip to the limit"
        raise TypeError(f"exempt got {type(view).__name__}, {rule}")
    setattr(marked, MARK, True)
    Marks.exist = True
    return view


def is_marked(view: Any) -> bool:
    """Returns whether a view is exempt. Subclasses do not inherit the mark, or they would silently lose their limit."""
    mark = getattr(view, "__dict__", {}).get(MARK)
    return mark is not None and (mark is True or bool(mark._is_replacing))


def is_view_marked(view: Any, view_class: Any, method: str) -> bool:
    """Returns whether a view, its class, or the class's handler for the HTTP method is exempt."""
    if is_marked(view):
        return True
    if view_class is None:
        return False
    name = "get" if method == "HEAD" and not hasattr(view_class, "head") else method.lower()
    return is_marked(view_class) or is_marked(getattr(view_class, name, None))
