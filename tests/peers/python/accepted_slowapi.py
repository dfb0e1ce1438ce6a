"""slowapi with the adjustments of differences.md. It still selects, keys and counts the limits itself."""

from accepted import EarlyEnds, is_free_preflight
from description import Application, name_of_window
from fastapi import Request
from slowapi import Limiter
from slowapi.errors import RateLimitExceeded
from slowapi.middleware import async_check_limits


def is_default(limit) -> bool:
    return name_of_window(limit.limit.multiples) == "default"


def unknown_path():
    """[all requests] Stands in for the handler of a request without a route."""


class AdjustedLimiter(Limiter):
    def __init__(self, app: Application, key_func, **options) -> None:
        super().__init__(key_func, **options)
        self.description = app
        self.early_ends = EarlyEnds(self)
        self.handlers = {}
        """By method and path, without the path's parameter."""

    def handler_of(self, request: Request):
        return self.handlers.get((request.method, route_of(request)), unknown_path)

    def _check_request_limit(self, request, endpoint_func, in_middleware=True):
        # [paths]
        route = "unknown" if endpoint_func is unknown_path else f"{route_of(request)} {endpoint_func.__name__}"
        limits = self.select(request, endpoint_func, in_middleware)
        of_decorator = self.select(request, endpoint_func, in_middleware=False)
        replaced = []
        if in_middleware:
            # [rate functions] The decorator's selection decides whether the default applies.
            if not any(map(is_default, of_decorator)):
                replaced = [limit for limit in limits if is_default(limit)]
        elif self.description.has_middleware:
            limits = [limit for limit in limits if not is_default(limit)]  # [order]
        request.state.owed = []
        is_free = is_free_preflight(self.description)
        limits = [] if is_free else [limit for limit in limits if limit not in replaced]
        # [exempt and limited] Without this call, the decorator fails.
        super()._Limiter__evaluate_limits(request, route, limits)

        # [early ends] The middleware counts these, unless the decorator comes here and empties the list.
        is_skipped = all(limit.is_exempt(request) for limit in of_decorator if limit.override_defaults)

        def key():
            return None if is_free or is_skipped else self._key_func(request)

        for limit in replaced:
            if self.early_ends.is_used_up(limit, route, key):
                raise RateLimitExceeded(limit)
            request.state.owed.append(self.early_ends.prepare(limit, route, key))

    def select(self, request, handler, in_middleware: bool) -> list:
        """Returns the limits that the peer would check."""
        self.selected = []
        super()._check_request_limit(request, handler, in_middleware)
        return self.selected

    def _Limiter__evaluate_limits(self, request, endpoint, limits):
        self.selected = limits


def route_of(request: Request) -> str:
    return request["path"].rpartition("/")[0]


class AdjustedMiddleware:
    """[all requests] Runs the check of `SlowAPIMiddleware`, also where that finds a decorator or no handler."""

    def __init__(self, app, limiter: AdjustedLimiter) -> None:
        self.app = app
        self.limiter = limiter

    async def __call__(self, scope, receive, send):
        request = Request(scope)
        denial, _ = await async_check_limits(self.limiter, request, self.limiter.handler_of(request), request.app)
        if denial is not None:
            await denial(scope, receive, send)
            return
        await self.app(scope, receive, send)
        for count in request.state.owed:
            count()
