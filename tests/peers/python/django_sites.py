"""A Django project with django-ratelimit, and its translation by the migration guide."""

import functools
from types import ModuleType, SimpleNamespace

import accepted
import django
import django_ratelimit.core
from description import Application, Route
from django.conf import settings
from django.core.handlers.wsgi import WSGIHandler
from django.http import HttpResponse
from django.test import override_settings
from django.urls import include, path
from django.utils.decorators import method_decorator
from django.utils.deprecation import MiddlewareMixin
from django.views import View
from django_ratelimit.core import is_ratelimited
from django_ratelimit.decorators import ratelimit
from ratelimit import RateLimited, testing
from ratelimit.web import by_ip, decisions
from ratelimit.web.django import limits
from traffic import Message, PlannedError, Reply, as_async, call_wsgi, last_forwarded, trace, user_of

settings.configure(ALLOWED_HOSTS=["*"], USE_I18N=False, CACHES={"default": {"BACKEND": "counters.DjangoCache"}})
django.setup()
# The peer puts the end of the current window into its keys.
django_ratelimit.core.time = SimpleNamespace(time=lambda: 0)


def user_middleware(get_response):
    def middleware(request):
        user = user_of(request)
        request.user = SimpleNamespace(pk=user, is_authenticated=user is not None)
        return get_response(request)

    return middleware


def preceded_by(hook, view):
    @functools.wraps(view)
    def checked(request, **arguments):
        status = hook()
        return HttpResponse(status=status) if status else view(request, **arguments)

    return checked


# Each is a decorator, and also a middleware.
login_required = functools.partial(preceded_by, trace.authenticate)
cached = functools.partial(preceded_by, trace.read_cache)


class ErrorMiddleware(MiddlewareMixin):
    def process_exception(self, request, error):
        if not isinstance(error, PlannedError):
            return None
        trace.steps.append("error handler")
        return HttpResponse(status=500)


def denial_view(request, reason):
    trace.steps.append("denial view")
    return HttpResponse(status=429)


def old_overall_middleware(get_response):
    """django-ratelimit has no limit for a whole site, so projects write this."""

    def middleware(request):
        if not is_ratelimited(request, group="site", key="ip", rate=settings.SITE_RATE, increment=True):
            return get_response(request)
        return denial_view(request, None) if hasattr(settings, "RATELIMIT_VIEW") else HttpResponse(status=429)

    return middleware


def tenant_of(request):
    return request.headers.get("user", "nobody").upper()


class Site:
    """The code that a migration leaves as it is."""

    active_settings = None
    """Django has one project at a time, so each site ends the one before it."""

    def __init__(self, app: Application) -> None:
        self.app = app
        self.urls = ModuleType("urls")
        own_middleware, own_settings = self.install()
        middleware = [f"{__name__}.user_middleware", *own_middleware]
        if app.authenticates:
            middleware.insert(1 if app.authenticates == "before" else len(middleware), f"{__name__}.login_required")
        if app.has_cache:
            middleware.append(f"{__name__}.cached")
        if app.error_handler == "everything":
            middleware.append(f"{__name__}.ErrorMiddleware")
        if Site.active_settings:
            Site.active_settings.disable()
            Site.active_settings = None
        project = override_settings(ROOT_URLCONF=self.urls, MIDDLEWARE=middleware, **own_settings)
        project.enable()
        Site.active_settings = project

        root, parent, child = [], [], []
        for route in app.routes:
            view = self.view(route)
            [root, parent, child][route.depth].extend(path(f"{each}/<int:item>", view) for each in route.segments)
        parent.append(path("child/", include(child)))
        self.urls.urlpatterns = [*root, path("parent/", include(parent))]
        self.handler = WSGIHandler()

    def view(self, route: Route):
        def handle(request, item):
            status = trace.view(request)
            if self.is_marked(request):
                trace.steps.append("marked as limited")
            if route.inside == "call" and self.is_limited(request):
                return HttpResponse(status=429)
            if route.inside == "helper":
                return self.call_helper(request)
            return HttpResponse(status=status)

        def method(self, request, item):
            return handle(request, item)

        decorators = [each for limit in self.app.limits_of(route) for each in self.decorators(limit, route)]
        if route.has_cache:
            decorators.insert(0, cached)
        if route.login:
            decorators.insert(0 if route.login == "before" else len(decorators), login_required)
        view_class = type(route.name, (View,), {"get": method, "post": method})
        if route.style in ("dispatch", "post"):
            view_class.dispatch = lambda self, request, item: View.dispatch(self, request, item=item)
            getattr(view_class, route.style).__qualname__ = f"{route.name}.{route.style}"
            return method_decorator(decorators, name=route.style)(view_class).as_view()
        view = view_class.as_view() if route.style == "as_view" else handle
        view.__qualname__ = route.name  # [equal rates]
        for decorator in reversed(decorators):
            view = decorator(view)
        return view

    def send(self, message: Message) -> Reply:
        return call_wsgi(self.handler, message)


class Old(Site):
    def install(self):
        app = self.app
        middleware = []
        options = {"RATELIMIT_ENABLE": app.enabled}
        if app.proxy:
            options["RATELIMIT_IP_META_KEY"] = "HTTP_X_REAL_IP" if app.proxy == "x-real-ip" else last_forwarded
        if app.overall:
            middleware.append(f"{__name__}.old_overall_middleware")
            options["SITE_RATE"] = self.rate(app.overall, 0)
        if app.error_handler == "denials":
            middleware.append("django_ratelimit.middleware.RatelimitMiddleware")
            options["RATELIMIT_VIEW"] = f"{__name__}.denial_view"
        self.urls.handler403 = lambda request, exception: HttpResponse(status=429)  # [status]
        return middleware, options

    def rate(self, limit, index):
        def rate_of(group, request):
            policies = limit.policies("paying" in request.headers)
            if not policies:
                return None
            return "{}/{}h".format(*policies[index])

        return rate_of

    def decorators(self, limit, route):
        options = {
            "group": limit.name if limit.shared else None,
            "key": (lambda group, request: tenant_of(request)) if limit.key == "function" else limit.key or "ip",
            "method": accepted.methods_of(limit) or ratelimit.ALL,
            "block": limit.blocks,
        }
        return [ratelimit(rate=self.rate(limit, index), **options) for index in range(len(limit.policies()))]

    def is_marked(self, request):
        return getattr(request, "limited", False)

    def is_limited(self, request):
        return is_ratelimited(request, group="call", key="ip", rate="2/h", increment=True)

    def call_helper(self, request):
        @ratelimit(key="ip", rate="2/h")
        def helper(request):
            return HttpResponse()

        return helper(request)


class New(Site):
    parameter = "<int:item>"

    @staticmethod
    def methods_of(route):
        return ["GET", "POST", "PUT", "PATCH", "DELETE"] if route.style == "function" else ["GET", "POST"]

    def install(self):
        app = self.app
        self.limit = functools.cache(self.create_limit)
        self.client_ip = by_ip(trusted_proxies=1, forwarding_field=app.proxy) if app.proxy else by_ip
        defaults = {
            "store": "memory://",
            "key": self.client_ip,
            "enabled": app.enabled,
            "count_preflight": True,
            "roll_back": False,
        }
        if app.error_handler == "denials":
            defaults["on_denied"] = f"{__name__}.denial_view"
        options = {"RATELIMIT_DEFAULTS": defaults}
        if app.overall:
            options["RATELIMIT"] = {"limit": app.overall.new_rate(), "name": "application"}
        return ["ratelimit.web.django.RateLimitMiddleware"], options

    def key(self, kind):
        return {
            "": self.client_ip,
            "user": lambda request: str(request.user.pk),
            "user_or_ip": lambda request: str(request.user.pk or self.client_ip(request)),
            "header:x-api-key": lambda request: request.headers.get("x-api-key", ""),
            "get:q": lambda request: request.GET.get("q", ""),
            "post:username": lambda request: request.POST.get("username", ""),
            "function": tenant_of,
        }[kind]

    def decorators(self, limit, route):
        is_reused = limit is self.app.common and not limit.shared
        if is_reused and route.has_alias:
            return [self.limit(limit, f"{limit.name}-{route.name}", per_route=False).django]
        return [self.limit(limit, limit.name, per_route=is_reused).django]

    def create_limit(self, limit, name, per_route):
        def rate(request):
            return limit.new_rate("paying" in request.headers) or None

        options = {"name": name, "per_route": per_route, "methods": limit.methods or None, "dry_run": not limit.blocks}
        if limit.async_key:
            options["key"] = as_async(self.key(limit.key))
        elif limit.key:
            options["key"] = self.key(limit.key)
        return limits.limit(rate if limit.function else limit.new_rate(), **options)

    def is_marked(self, request):
        return not all(decisions(request))

    def is_limited(self, request):
        return not limits.shared("sliding 2/h", name="call").allow(self.client_ip(request))

    def call_helper(self, request):
        try:
            with limits.shared("sliding 2/h", name="helper").guard(self.client_ip(request)):
                return HttpResponse()
        except RateLimited as error:
            if self.app.error_handler != "denials":
                raise
            return denial_view(request, error.decision)

    def route_limits(self):
        return testing.route_limits()
