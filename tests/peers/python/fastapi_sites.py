"""A FastAPI application with slowapi, and its translation by the migration guide."""

import functools

import accepted
from accepted_slowapi import AdjustedLimiter, AdjustedMiddleware
from description import Application, Route
from fastapi import APIRouter, Depends, FastAPI, HTTPException, Request, Response
from ratelimit import testing
from ratelimit.web import Limits, RateLimitMiddleware, by_ip, exempt
from slowapi import _rate_limit_exceeded_handler
from slowapi.errors import RateLimitExceeded
from slowapi.util import get_remote_address
from traffic import PROXY, Message, Reply, as_async, call_asgi, last_forwarded, trace, user_of
from uvicorn.middleware.proxy_headers import ProxyHeadersMiddleware


def log_in(request: Request) -> None:
    if status := trace.authenticate():
        raise HTTPException(status)
    request.state.user = user_of(request)


async def authenticate(request: Request) -> None:
    log_in(request)


async def read_cache(request: Request) -> None:
    if status := trace.read_cache():
        raise HTTPException(status)


def as_middleware(app, dependency):
    async def middleware(scope, receive, send):
        try:
            await dependency(Request(scope))
        except HTTPException as error:
            await Response(status_code=error.status_code)(scope, receive, send)
        else:
            await app(scope, receive, send)

    return middleware


def is_staff(request):
    return "staff" in request.headers


async def handle_error(request, error):
    trace.steps.append("error handler")
    return Response(status_code=getattr(error, "status_code", 500))


def methods_of(route: Route) -> list[str]:
    return ["GET", "POST", "OPTIONS"] if route.style == "with options" else ["GET", "POST"]


class Site:
    """The code that a migration leaves as it is."""

    def __init__(self, app: Application) -> None:
        self.app = app
        self.api = FastAPI(openapi_url=None)
        if app.error_handler == "everything":
            self.api.add_exception_handler(Exception, handle_error)
        # The middleware that is added last runs first.
        if app.has_cache:
            self.api.add_middleware(as_middleware, read_cache)
        if app.authenticates == "after":
            self.api.add_middleware(as_middleware, authenticate)
        self.install()
        if app.authenticates == "before":
            self.api.add_middleware(as_middleware, authenticate)
        if app.proxy == "resolved":
            self.api.add_middleware(ProxyHeadersMiddleware, trusted_hosts=PROXY)

        self.limit = functools.cache(self.create_limit)
        parent, child = self.router("parent"), self.router("child")
        for route in app.routes:
            owner = [self.api, parent, child][route.depth]
            if route.style == "handler per method":
                self.add_route(owner, route, ["GET", "HEAD"])
                self.add_route(owner, route, ["POST"])
            else:
                self.add_route(owner, route, methods_of(route))
        parent.include_router(child)
        self.api.include_router(parent)

    def router(self, name: str) -> APIRouter:
        dependencies = [Depends(authenticate)] if self.app.groups[name].authenticates else []
        return APIRouter(prefix=f"/{name}", dependencies=dependencies)

    def add_route(self, owner, route: Route, methods: list[str]) -> None:
        def handle(request: Request, item: self.item_type):
            if item == "invalid":
                raise HTTPException(422)
            if route.login == "after":
                log_in(request)
            return Response(status_code=trace.view(request))

        async def handle_async(request: Request, item: self.item_type):
            return handle(request, item)

        view = handle if route.style == "sync" else handle_async
        view.__name__ = f"{route.name}_{methods[0].lower()}"
        view, dependencies = self.limit_route(route, view, methods)
        if route.has_cache:
            dependencies = [Depends(read_cache), *dependencies]
        if route.login == "before":
            dependencies = [Depends(authenticate), *dependencies]
        for segment in route.segments:
            owner.add_api_route(f"/{segment}/{{item}}", view, methods=methods, dependencies=dependencies)

    def send(self, message: Message) -> Reply:
        return call_asgi(self.api, message)


class Old(Site):
    item_type = str  # [validation] The handler validates it, after the decorator.

    def install(self):
        app = self.app
        self.limiter = AdjustedLimiter(
            app,
            self.key(app.key),
            default_limits=[app.default.old_rate()] if app.default else [],
            application_limits=[app.overall.old_rate()] if app.overall else [],
            storage_uri="counters://",
        )
        self.limiter.enabled = app.enabled
        self.api.state.limiter = self.limiter
        handler = handle_error if app.error_handler == "denials" else _rate_limit_exceeded_handler
        self.api.add_exception_handler(RateLimitExceeded, handler)
        if app.has_middleware:
            self.api.add_middleware(AdjustedMiddleware, limiter=self.limiter)

    def key(self, kind):
        address = last_forwarded if self.app.proxy == "x-forwarded-for" else get_remote_address
        return {
            "": address,
            "user_or_ip": lambda request: getattr(request.state, "user", None) or address(request),
            "token_or_none": lambda request: request.headers.get("x-api-key"),
            "token_or_empty": lambda request: request.headers.get("x-api-key", ""),
        }[kind]

    def create_limit(self, limit):
        # slowapi does not pass the request to a rate function.
        rate = (lambda: limit.old_rate("paying" in trace.request.flags)) if limit.function else limit.old_rate()
        options = {
            "key_func": self.key(limit.key) if limit.key else None,
            "exempt_when": is_staff if limit.skips_staff else None,
            "cost": limit.cost,
            "override_defaults": accepted.Overrides(limit) if self.app.has_middleware else not limit.keeps_defaults,
        }
        if limit.shared:
            return self.limiter.shared_limit(rate, scope=limit.name, **options)
        return self.limiter.limit(rate, methods=accepted.methods_of(limit), per_method=limit.per_method, **options)

    def limit_route(self, route, view, methods):
        for limit in reversed(self.app.limits_of(route)):
            view = self.limit(limit)(view)
        if route.exempt:
            view = self.limiter.exempt(view)
        for segment in route.segments:
            for method in methods:
                self.limiter.handlers[method, route.path(segment, "").rstrip("/")] = view
        return view, []


class New(Site):
    item_type = int
    parameter = "{item}"
    methods_of = staticmethod(methods_of)

    def install(self):
        app = self.app
        self.limits = Limits(
            key=self.key(app.key), per_route=True, store="memory://", count_preflight=True, roll_back=False
        )
        self.limits.enabled = app.enabled
        self.default = self.limits.limit(app.default.new_rate(), name="default") if app.default else None
        self.api.add_middleware(RateLimitMiddleware, limit=self.default if app.has_middleware else None)
        if app.overall and app.has_middleware:
            overall = self.limits.limit(app.overall.new_rate(), name="application", per_route=False, overridable=False)
            self.api.add_middleware(RateLimitMiddleware, limit=overall)
        if app.error_handler == "denials":
            self.api.add_exception_handler(429, handle_error)

    def key(self, kind):
        address = by_ip(trusted_proxies=1) if self.app.proxy == "x-forwarded-for" else by_ip
        return {
            "": address,
            "user_or_ip": lambda request: getattr(request.state, "user", None) or address(request),
            "token_or_none": lambda request: request.headers.get("x-api-key"),
            "token_or_empty": lambda request: request.headers.get("x-api-key", "") or None,
        }[kind]

    def create_limit(self, limit):
        rate = (lambda request: limit.new_rate("paying" in request.headers)) if limit.function else limit.new_rate()
        options = {"name": limit.name, "cost": limit.cost, "methods": limit.methods or None}
        key = self.key(limit.key or self.app.key)
        if limit.async_key:
            key = as_async(key)
        if limit.per_method:
            options["key"] = [key, lambda request: request.method]
        elif limit.key or limit.async_key:
            options["key"] = key
        if limit.skips_staff:
            options["skip"] = is_staff
        if not limit.keeps_defaults:
            options["override_defaults"] = True
        if limit.shared:
            options["per_route"] = False
        return self.limits.limit(rate, **options)

    def limit_route(self, route, view, methods):
        if route.exempt:
            return exempt(view), []
        bottom_up = reversed(self.app.limits_of(route))
        limits = sorted(bottom_up, key=lambda limit: bool(limit.function))
        dependencies = [self.limit(limit).fastapi() for limit in limits]
        keeps_defaults = limits and all(limit.keeps_defaults for limit in limits)
        if self.default and keeps_defaults and not self.app.has_middleware:
            dependencies.append(self.default.fastapi())
        return view, dependencies

    def route_limits(self):
        return testing.route_limits(self.api)
