"""Flask-Limiter with the adjustments of differences.md. It still selects, keys and counts the limits itself."""

from dataclasses import replace

from description import name_of_window
from flask import g, request
from flask_limiter import Limiter
from traffic import trace

PLACES = {"application": "app", "default": "app", "parent": "parent", "child": "child"}


def name_of(limit) -> str:
    return name_of_window(limit.limit.multiples)


def place_of(limit) -> str:
    return "view" if limit.scope == "view" else PLACES.get(name_of(limit), "view")


class AdjustedLimiter(Limiter):
    def _check_request_limit(self, callable_name=None, in_middleware=True):
        self.check_at("app" if in_middleware else "view")

    def check_at(self, place: str) -> None:
        """[order] Checks those of the request's limits that are attached at this place."""
        if "selection" not in g:
            g.selection = self.select()
            trace.selected.update(name_of(limit) for limit in g.selection if limit.scope != "view")
        self._Limiter__evaluate_limits(request.endpoint, [limit for limit in g.selection if place_of(limit) == place])

    def select(self) -> list:
        """Returns the limits that the peer would check in its hook and in the view's decorator."""
        in_hook = self._Limiter__filter_limits(request.endpoint, request.blueprint, None, in_middleware=True)
        in_view = self._Limiter__filter_limits(request.endpoint, request.blueprint, None, in_middleware=False)
        selected = in_hook + [limit for limit in in_view if limit not in in_hook]
        if g.get("has_empty_rate"):
            # The peer falls back to the default, which then stands for the view's limit.
            return [replace(limit, scope="view") if name_of(limit) == "default" else limit for limit in selected]
        return selected
