"""The throttle for Django REST framework views."""

from typing import Any, NoReturn

from rest_framework.exceptions import PermissionDenied, Throttled
from rest_framework.request import Request
from rest_framework.settings import api_settings
from rest_framework.throttling import BaseThrottle

from ._function import run
from ._report import report_once
from ._request import carrier
from ._results import class_and_action
from .django import DjangoRequest, response_of
from .exchange import NAME, Denial, Exchange, Withdrawn
from .limit import RateLimit

MISSING_MIDDLEWARE = (
    "missing_middleware: throttles hold, but clients get no RateLimit fields and refund_if is not asked. Add "
    '"ratelimit.web.django.RateLimitMiddleware" to MIDDLEWARE'
)


class ThrottledRequest(DjangoRequest):
    """A request in a throttle."""

    __slots__ = ("view",)
    view: object

    def is_on_way_in(self) -> bool:
        match = self._given.resolver_match
        return match is None or type(self.view) is class_and_action(match.func, self.method)[0]


class RateLimitThrottle(BaseThrottle):  # type: ignore[misc]  # The framework has no types.
    """A Django REST framework throttle. Use it as `throttle_classes = [limit.drf]`.

    The framework renders denials in its own format.

    Args:
        limit: The limit to enforce.
    """

    def __init__(self, limit: RateLimit) -> None:
        self._limit = limit
        self._wait: float | None = None

    def __call__(self, *wrong: NoReturn) -> "RateLimitThrottle":
        """Creates the throttle for one request, so that `throttle_classes = [limit.drf()]` works too.

        Args:
            *wrong: Do not pass arguments. This parameter only catches the use of `limit.drf()` as a decorator.
        """
        return self._limit.drf(*wrong)

    def allow_request(self, request: Request, view: Any) -> bool:
        """Checks a request against the limit, and returns whether it is allowed.

        Args:
            request: The REST framework's request.
            view: The view instance that handles it.
        """
        held = carrier(request._request)
        exchange = held.get(NAME)
        if exchange is None:
            exchange = held[NAME] = Exchange()
            report_once(MISSING_MIDDLEWARE)
        # The framework calls every throttle, even after one has denied the request.
        if exchange.denial is not None:
            return False
        is_default = getattr(view, "throttle_classes", None) is api_settings.DEFAULT_THROTTLE_CLASSES
        throttled = ThrottledRequest(request._request.META, request)
        throttled.view = view
        denial = run(self._limit.decide(throttled, exchange, is_default))
        if denial is None:
            return True
        wait = dict[bytes, bytes](denial.headers).get(b"retry-after")
        self._wait = float(wait) if wait else None
        if denial.custom is not None:
            # A throttle cannot return a response. The view instance is per request and handles the denial next, so
            # override its handler.
            response = response_of(denial)
            view.handle_exception = lambda _: response
        if not throttled.is_on_way_in():
            withdraw_with_response(view, exchange, denial)
        if denial.custom is None and denial.status == 403:
            raise PermissionDenied
        if denial.custom is None and denial.status != 429:
            saturated = Throttled(self._wait)
            saturated.status_code = denial.status
            raise saturated
        return False

    def wait(self) -> float | None:  # pyright: ignore[reportIncompatibleMethodOverride]
        """Returns the seconds until a retry can succeed, or None if waiting cannot help."""
        return self._wait


def withdraw_with_response(view: Any, exchange: Exchange, denial: Denial) -> None:
    """Takes back the denial of a view that the handler has called, once that view has turned it into a response."""
    handle = view.handle_exception

    def handle_exception(raised: Exception) -> Any:
        response = handle(raised)
        exchange.withdraw(Withdrawn(denial, response.status_code, response if exchange.is_in_django else None), None)
        return response

    view.handle_exception = handle_exception
