"""Warns of a `@limit.flask` above the route decorator, where it has no effect."""

import inspect
import weakref
from collections.abc import Iterator
from typing import Any

from flask import Flask

from .._report import report_once

wrappers: "weakref.WeakKeyDictionary[Any, weakref.ref[Any]]" = weakref.WeakKeyDictionary()
"""Maps each function decorated with `limit.flask` to its rate-limited wrapper."""
checked_apps: "weakref.WeakSet[Flask]" = weakref.WeakSet()


def check_order(app: Flask) -> None:
    """On an application's first request, warns of views that were routed before their limit was applied."""
    if app in checked_apps:
        return
    checked_apps.add(app)
    routed = {function for view in app.view_functions.values() for function in layers(view)}
    for endpoint, view in app.view_functions.items():
        if inspect.isfunction(view) and view in wrappers and wrappers[view]() not in routed:
            report_once(f"not_attached: a limit of the view {endpoint} is off. Write @limit.flask below the route")


def layers(view: Any) -> Iterator[Any]:
    """Yields a function and each function that its decorators wrap."""
    while inspect.isfunction(view):
        yield view
        view = getattr(view, "__wrapped__", None)
