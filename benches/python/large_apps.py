"""The large applications that large.py measures. benches/javascript/large-routes.mjs has the same routes and limits."""

from collections.abc import Callable
from typing import Any, NamedTuple

import flask_limiter
import flask_limiter.util
import slowapi
import slowapi.errors
import slowapi.util
from fastapi import APIRouter, FastAPI, Request, Response
from flask import Blueprint, Flask
from ratelimit.web import RateLimit, RateLimitMiddleware, exempt
from slowapi.middleware import SlowAPIASGIMiddleware

# Requests per client and hour, for the whole site and for a route with its own limit.
SITE_LIMIT = 30
ROUTE_LIMIT = 20


class Route(NamedTuple):
    name: str
    has_limit: bool


# The prefixes of 25 routers under /api, with 20 routes each.
ROUTERS = {
    f"/group{router}": [Route(f"route{router}-{route}", route % 5 == 2) for route in range(20)] for router in range(25)
}

View = Callable[..., Any]


def limited_paths() -> list[str]:
    """Returns a path for each route that has its own limit."""
    return [f"/api{prefix}/{route.name}/7" for prefix, routes in ROUTERS.items() for route in routes if route.has_limit]


def our_limit(limit: int, name: str) -> RateLimit:
    return RateLimit(f"sliding {limit}/hour", name=name)


def named(view: View, name: str) -> View:
    """The peers tell routes apart by the names of their functions."""
    view.__name__ = name
    view.__qualname__ = name
    return view


def fastapi_view(name: str) -> View:
    # slowapi needs the first two arguments.
    async def view(request: Request, response: Response, item: int) -> dict[str, int]:
        return {"item": item}

    return named(view, name)


def fastapi_app(is_ours: bool) -> FastAPI:
    async def health() -> str:
        return "ok"

    app = FastAPI()
    if is_ours:
        app.add_middleware(RateLimitMiddleware, limit=our_limit(SITE_LIMIT, "site"))
        app.get("/health")(exempt(health))
    else:
        peer = slowapi.Limiter(slowapi.util.get_remote_address, [f"{SITE_LIMIT}/hour"], headers_enabled=True)
        app.state.limiter = peer
        app.add_exception_handler(slowapi.errors.RateLimitExceeded, slowapi._rate_limit_exceeded_handler)
        app.add_middleware(SlowAPIASGIMiddleware)
        app.get("/health")(peer.exempt(health))
    api = APIRouter(prefix="/api")
    for prefix, routes in ROUTERS.items():
        router = APIRouter(prefix=prefix)
        for name, has_limit in routes:
            view, dependencies = fastapi_view(name), []
            if has_limit and is_ours:
                dependencies.append(our_limit(ROUTE_LIMIT, name).fastapi())
            elif has_limit:
                view = peer.limit(f"{ROUTE_LIMIT}/hour")(view)
            router.get(f"/{name}/{{item}}", dependencies=dependencies)(view)
        api.include_router(router)
    app.include_router(api)
    return app


def flask_app(is_ours: bool) -> Flask:
    def health() -> str:
        return "ok"

    app = Flask("app")
    if is_ours:
        our_limit(SITE_LIMIT, "site").init_app(app)
        app.get("/health")(exempt(health))
    else:
        peer = flask_limiter.Limiter(
            flask_limiter.util.get_remote_address,
            app=app,
            application_limits=[f"{SITE_LIMIT}/hour"],
            storage_uri="memory://",
            headers_enabled=True,
        )
        app.get("/health")(peer.exempt(health))
    api = Blueprint("api", __name__, url_prefix="/api")
    for prefix, routes in ROUTERS.items():
        router = Blueprint(prefix[1:], __name__, url_prefix=prefix)
        for name, has_limit in routes:
            view = named(lambda item: {"item": item}, name)
            if has_limit and is_ours:
                view = our_limit(ROUTE_LIMIT, name).flask(view)
            elif has_limit:
                view = peer.limit(f"{ROUTE_LIMIT}/hour")(view)
            router.get(f"/{name}/<int:item>")(view)
        api.register_blueprint(router)
    app.register_blueprint(api)
    return app
