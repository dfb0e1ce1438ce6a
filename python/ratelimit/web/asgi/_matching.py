"""Matches a request against the routes of one Starlette or FastAPI router, including its included routers."""

import copy
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any, cast

import starlette.routing
from starlette.routing import Match, Route
from starlette.types import Scope


def match_among(routes: Sequence[Any], scope: Scope) -> tuple[Match, Any, Scope]:
    """Returns the match, with the route and its child scope if it is full. A partial match is a 405."""
    takes_get = scope.get("method") == "HEAD" and serves_head_by_get()
    is_partial = False
    get_route: tuple[Any, Scope] | None = None
    for route in candidates(routes, scope):
        match, child_scope = route.matches(scope)
        if match != Match.NONE and (custom := custom_matcher(route)):
            # It may need a key of the scope that only a later middleware sets.
            with suppress(Exception):
                match, child_scope = custom.matches(scope)
        if match == Match.FULL:
            return match, route, child_scope
        if match == Match.PARTIAL:
            is_partial = True
            if takes_get and get_route is None and "GET" in (getattr(route, "methods", None) or ()):
                get_route = route, child_scope
    if get_route:
        return Match.FULL, *get_route
    if is_partial:
        return Match.PARTIAL, None, {}
    return Match.NONE, None, {}


def candidates(routes: Sequence[Any], scope: Scope) -> Iterator[Any]:
    """Yields `single_routes`, without those that FastAPI's prefixes and patterns rule out for the request's path."""
    try:
        path = cast(Any, starlette.routing).get_route_path(scope)
        api_route = getattr(sys.modules.get("fastapi.routing"), "APIRoute", Route)
        for route in routes:
            # A subclass may accept paths outside its pattern.
            if type(route) is api_route or type(route) is Route:
                if route.path_regex.match(path):
                    yield route
            elif hasattr(route, "effective_candidates"):
                yield from included_candidates(route, path)
            else:
                yield from single_routes([route])
    except Exception:
        # These names are private, so an update may change them. A route that is yielded twice matches the same way.
        yield from single_routes(routes)


def included_candidates(included: Any, path: str) -> Iterator[Any]:
    """Like `candidates`, for an included router. FastAPI builds a route's dependencies when it is first yielded.

    The router's own `matches` is no substitute: a subclass may need a key that only a later middleware sets.
    """
    # Before 0.169, FastAPI has no prefixes, and builds all routes of a router at once.
    if hasattr(included, "_matches_prefix") and not included._matches_prefix(path):
        return
    route_context = sys.modules["fastapi.routing"].RouteContext
    for candidate in included.effective_candidates():
        if hasattr(candidate, "compiled_path"):
            pattern, _, _ = candidate.compiled_path
            if pattern.match(path):
                yield route_context(candidate.original_route, included._get_api_route_context(candidate))
        elif hasattr(candidate, "effective_candidates"):
            yield from included_candidates(candidate, path)
        elif candidate.starlette_route is not None or candidate.path_regex.match(path):
            yield route_context(candidate.original_route, candidate)


def single_routes(routes: Iterable[Any]) -> Iterator[Any]:
    """Yields routes, flattening included routers. Older FastAPI versions flatten them on inclusion."""
    find_all = getattr(sys.modules.get("fastapi.routing"), "iter_route_contexts", iter)
    for route in routes:
        if hasattr(route, "path"):
            yield route
        else:
            yield from find_all([route])


def custom_matcher(route: Any) -> Any:
    """Returns an included route at its full path if its class overrides `matches`, which FastAPI's view of it skips."""
    original = getattr(route, "original_route", None)
    if original is None:
        return None
    plain = sys.modules["fastapi.routing"].APIRoute
    if not isinstance(original, plain) or type(original).matches is plain.matches:
        return None
    custom = copy.copy(original)
    custom.path_regex = route.path_regex
    custom.param_convertors = route.param_convertors
    return custom


def serves_head_by_get() -> bool:
    """Returns whether FastAPI falls back to a GET route. Older versions send a 405, which must not use its permits."""
    version = getattr(sys.modules.get("fastapi"), "__version__", "0.0")
    return [int(number) for number in re.findall(r"\d+", version)] >= [0, 170]
