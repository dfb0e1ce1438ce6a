"""The exceptions that carry a denial, and their way through an application's error handling."""

import functools
import math
import weakref
from collections.abc import Callable
from typing import Any

from flask import Flask, Response
from werkzeug.exceptions import HTTPException, TooManyRequests

from ..._guard import RateLimited
from ...exception import RateLimitException
from .._base.denial import Denial
from ._uncacheable import Uncacheable

bypassing_apps: "weakref.WeakSet[Flask]" = weakref.WeakSet()


class RefusedRequest(TooManyRequests):
    """The error passed to the 429 handler. It has `decision`, `key` and `retry_after` (in whole seconds)."""

    def __init__(self, denial: Denial) -> None:
        wait = denial.decision.retry_after
        description = str(RateLimited(denial.decision, denial.key))
        super().__init__(description, retry_after=None if wait is None else max(1, math.ceil(wait)))
        self.refusal = denial
        self.decision = denial.decision
        self.key = denial.key


class LimitedRequest(RateLimited):
    """The error passed to the handler for `RateLimited`."""

    def __init__(self, denial: Denial) -> None:
        super().__init__(denial.decision, denial.key)
        self.refusal = denial


class AnsweredRequest(Uncacheable, RateLimited, HTTPException):
    """Aborts a denied request whose response is already chosen. `decision` and `key` are None if it has no key."""

    def __init__(self, denial: Denial, response: Response) -> None:
        self.response = response
        self.code = response.status_code
        self.decision = denial.decision
        self.key = denial.key
        self.description = str(self)

    def __str__(self) -> str:
        return "the request has no key" if self.decision is None else super().__str__()


def catch_denials(app: Any) -> None:
    """Routes a view's RateLimited to Flask's own handlers. Extensions such as Flask-RESTful would respond with 500."""
    dispatch = app.dispatch_request
    if hasattr(dispatch, "catches_denials"):
        return

    def dispatch_request(*context: Any) -> Any:
        try:
            return dispatch(*context)
        except AnsweredRequest as raised:
            return raised.response
        except (RateLimited, RateLimitException) as raised:
            return type(app).handle_user_exception(app, *context, raised)

    vars(dispatch_request)["catches_denials"] = True
    app.dispatch_request = dispatch_request


def bypass_error_handlers(app: Any) -> None:
    """Sends the response of an `AnsweredRequest`, which error handlers and extensions would replace or report.

    Extensions such as Flask-RESTful wrap the same two methods. This runs after setup, so it wraps theirs.
    """
    if app in bypassing_apps:
        return

    def bypass(handle: Callable[..., Any], finish: Callable[..., Any]) -> Callable[..., Any]:
        def handle_exception(*arguments: Any) -> Any:
            *context, raised = arguments
            if not isinstance(raised, AnsweredRequest):
                try:
                    return handle(*arguments)
                except AnsweredRequest as of_handler:
                    raised = of_handler
            return finish(*context, raised.response)

        return handle_exception

    app.handle_user_exception = bypass(app.handle_user_exception, lambda *arguments: arguments[-1])
    app.handle_exception = bypass(
        app.handle_exception, functools.partial(app.finalize_request, from_error_handler=True)
    )
    bypassing_apps.add(app)
