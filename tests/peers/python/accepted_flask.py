"""Flask-Limiter with the adjustments of differences.md. It still selects, keys and counts the limits itself."""

from dataclasses import replace

from accepted import EarlyEnds, Overrides
from description import NAMES, name_of_window
from flask import g, request
from flask_limiter import Limiter, RateLimitExceeded

PLACES = {"application": "app", "default": "app", "parent": "parent", "child": "child"}


def name_of(limit) -> str:
    return name_of_window(limit.limit.multiples)


def place_of(limit) -> str:
    return "view" if limit.scope == "view" else PLACES.get(name_of(limit), "view")


def as_limit_of_view(default):
    return replace(default, scope="view", override_defaults=True)


class AdjustedLimiter(Limiter):
    def init_app(self, app):
        super().init_app(app)
        self.early_ends = EarlyEnds(self)
        app.after_request(self.count_early_end)

    def _check_request_limit(self, callable_name=None, in_middleware=True):
        self.check_at("app" if in_middleware else "view")

    def check_at(self, place: str) -> None:
        """[order] Checks those of the request's limits that are attached at this place."""
        if "selection" not in g:
            g.selection = self.selected_and_replaced()
            g.owed = []
        selected, replaced = g.selection
        is_filtered = any(request_filter() for request_filter in self._request_filters)
        limits = [limit for limit in selected if place_of(limit) == place]
        if not is_filtered:
            limits.sort(key=lambda limit: NAMES.index(name_of(limit)))
            self._Limiter__evaluate_limits(request.endpoint, limits)

        # [early ends]
        if any(limit.override_defaults for limit in limits):
            g.owed = []
        replaced = [limit for limit in replaced if place_of(limit) == place and not limit.method_exempt]
        if any(limit.override_defaults and not limit.override_defaults.limit.function for limit in replaced):
            g.owed = []
        is_free = is_filtered or all(limit.is_exempt for limit in selected if limit.override_defaults)
        for limit in replaced:
            self.stand_back(limit, is_free or limit.is_exempt)

    def stand_back(self, limit, is_free: bool) -> None:
        def key():
            found = None if is_free else limit.key_func()
            return f"{found} {request.method}" if found and limit.per_method else found

        if self.early_ends.is_used_up(limit, request.endpoint, key):
            raise RateLimitExceeded(limit, response=limit.on_breach and limit.on_breach(None))
        g.owed.append((limit, self.early_ends.prepare(limit, request.endpoint, key)))

    def count_early_end(self, response):
        if response.status_code != 429:
            for limit, count in g.get("owed", []):
                count(is_refunded=limit.deduct_when and not limit.deduct_when(response))
        return response

    def selected_and_replaced(self) -> tuple[list, list]:
        selected = self.select()
        if g.get("has_empty_rate"):
            # The peer falls back to the default, which then stands for the view's limit.
            replaced = [limit for limit in selected if name_of(limit) == "default"]
            return [as_limit_of_view(limit) if limit in replaced else limit for limit in selected], replaced
        with Overrides.suspended():
            return selected, [limit for limit in self.select() if limit not in selected]

    def select(self) -> list:
        """Returns the limits that the peer would check in its hook and in the view's decorator, without filters."""
        filters, self._request_filters = self._request_filters, []
        self.context.seen_limits.clear()
        in_hook = self._Limiter__filter_limits(request.endpoint, request.blueprint, None, in_middleware=True)
        in_view = self._Limiter__filter_limits(request.endpoint, request.blueprint, None, in_middleware=False)
        self._request_filters = filters
        return in_hook + [limit for limit in in_view if limit not in in_hook]
