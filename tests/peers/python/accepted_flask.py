"""Flask-Limiter with the adjustments of differences.md. It still selects, keys and counts the limits itself."""

from dataclasses import replace

from accepted import Overrides
from description import NAMES, name_of_window
from flask import g, request
from flask_limiter import Limiter

PLACES = {"application": "app", "default": "app", "parent": "parent", "child": "child"}


def name_of(limit) -> str:
    return name_of_window(limit.limit.multiples)


def place_of(limit) -> str:
    return "view" if limit.scope == "view" else PLACES.get(name_of(limit), "view")


def as_limit_of_view(default):
    return replace(default, scope="view", override_defaults=True)


class AdjustedLimiter(Limiter):
    def _check_request_limit(self, callable_name=None, in_middleware=True):
        self.check_at("app" if in_middleware else "view")

    def check_at(self, place: str) -> None:
        """[order] Checks those of the request's limits that are attached at this place."""
        g.setdefault("places", set()).add(place)
        selected = self.select()
        if g.get("has_empty_rate"):
            # The peer falls back to the default, which then stands for the view's limit.
            replaced = [limit for limit in selected if name_of(limit) == "default"]
            selected = [as_limit_of_view(limit) if limit in replaced else limit for limit in selected]
        else:
            with Overrides.suspended():
                replaced = [limit for limit in self.select() if limit not in selected]
        limits = [limit for limit in selected if place_of(limit) == place]
        replacing = [limit for limit in selected if limit.override_defaults]
        if not all(limit.is_exempt for limit in replacing):
            limits += [for_early_ends(limit, replacing) for limit in replaced if place_of(limit) == place]
        limits.sort(key=lambda limit: NAMES.index(name_of(limit)))
        self._Limiter__evaluate_limits(request.endpoint, limits)

    def select(self) -> list:
        """Returns the limits that the peer would check in its hook and in the view's decorator."""
        self.context.seen_limits.clear()
        in_hook = self._Limiter__filter_limits(request.endpoint, request.blueprint, None, in_middleware=True)
        in_view = self._Limiter__filter_limits(request.endpoint, request.blueprint, None, in_middleware=False)
        return in_hook + [limit for limit in in_view if limit not in in_hook]


def for_early_ends(limit, replacing: list):
    """[early ends] Returns a copy of a replaced limit that counts the requests which miss its replacement."""

    def has_ended_early(response) -> bool:
        if any(place_of(each) in g.places for each in replacing):
            return False
        return limit.deduct_when is None or limit.deduct_when(response)

    return replace(limit, scope="early", shared=False, deduct_when=has_ended_early)
