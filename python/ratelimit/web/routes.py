"""What a default limit needs to know of a route: its name, and whether it is exempt."""

import inspect
import sys
from typing import Any, ClassVar, NamedTuple, TypeVar

T = TypeVar("T")

MARK = "ratelimit_exempt"
"""The attribute of a view to which default limits do not apply. `functools.wraps` copies it to later decorators.

It is True, or the limit that replaces the default ones.
"""


class Marks:
    """Holds whether any view of this process can have a mark. Until then nobody has to look for a request's route."""

    exist: ClassVar[bool] = False


class Route(NamedTuple):
    """The route of a request."""

    name: str
    """The same in all processes, and for all values of the path's parameters."""
    is_exempt: bool = False
    is_static: bool = False


NO_ROUTE = Route("-")
"""All requests that match no route count together, so a client gets no new limit by inventing paths."""


def exempt(view: T) -> T:
    """Frees a view from the default limits: those of its application or blueprint. Its own limits still apply.

    It takes a function, a class of views, or a blueprint of Flask. It may stand above or below the route's decorator.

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
    """Says whether default limits do not apply. A class does not inherit that: it would lose its limit unseen."""
    mark = getattr(view, "__dict__", {}).get(MARK)
    return mark is not None and (mark is True or bool(mark._is_replacing))


def is_view_marked(view: Any, view_class: Any, method: str) -> bool:
    """Looks at a view, at the class that it was made of, and at that class's function for the request's method."""
    if is_marked(view):
        return True
    if view_class is None:
        return False
    name = "get" if method == "HEAD" and not hasattr(view_class, "head") else method.lower()
    return is_marked(view_class) or is_marked(getattr(view_class, name, None))
