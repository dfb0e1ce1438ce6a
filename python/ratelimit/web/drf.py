"""The throttle for views of the Django REST framework."""

from typing import Any

from rest_framework.exceptions import PermissionDenied, Throttled
from rest_framework.request import Request
from rest_framework.settings import api_settings
from rest_framework.throttling import BaseThrottle

from ._function import run
from ._report import report_once
from ._request import carrier
from .django import DjangoRequest, response_of
from .exchange import NAME, Exchange
from .limit import RateLimit

MISSING_MIDDLEWARE = (
    "missing_middleware: throttles hold, but clients get no RateLimit fields and refund_if is not asked. Add "
    '"ratelimit.web.django.RateLimitMiddleware" to MIDDLEWARE'
)


class RateLimitThrottle(BaseThrottle):  # type: ignore[misc]  # The framework has no types.
    """Limits views of the Django REST framework, which answers a refusal in its own style. See `RateLimit.drf`."""

    def __init__(self, limit: RateLimit) -> None:
        self._limit = limit
        self._wait: float | None = None

    def allow_request(self, request: Request, view: Any) -> bool:
        """Decides about a request."""
        held = carrier(request._request)
        exchange = held.get(NAME)
        if exchange is None:
            exchange = held[NAME] = Exchange()
            report_once(MISSING_MIDDLEWARE)
        # The framework asks all throttles, also after one has refused.
        if exchange.denial_headers is not None:
            return False
        is_default = getattr(view, "throttle_classes", None) is api_settings.DEFAULT_THROTTLE_CLASSES
        denial = run(self._limit.decide(DjangoRequest(request._request.META, request), exchange, is_default))
        if denial is None:
            return True
        wait = dict[bytes, bytes](exchange.denial_headers or ()).get(b"retry-after")
        self._wait = float(wait) if wait else None
        if denial.custom is not None:
            # A throttle cannot return a response. The view is made for this request, and handles the refusal next.
            response = response_of(denial)
            view.handle_exception = lambda _: response
        elif denial.status == 403:
            raise PermissionDenied
        elif denial.status != 429:
            saturated = Throttled(self._wait)
            saturated.status_code = denial.status
            raise saturated
        return False

    def wait(self) -> float | None:  # pyright: ignore[reportIncompatibleMethodOverride]
        """Returns the seconds after which the request succeeds."""
        return self._wait
