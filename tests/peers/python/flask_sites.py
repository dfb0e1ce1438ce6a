"""A Flask application with Flask-Limiter, and its translation by the migration guide."""

import functools

import accepted
from accepted_flask import AdjustedLimiter
from description import Application, Limit, Route
from flask import Blueprint, Flask, Response, current_app, g, request
from flask.views import MethodView
from flask_limiter import ExemptionScope
from flask_limiter.util import get_remote_address
from ratelimit import testing
from ratelimit.web import Limits, by_ip, exempt
from traffic import Message, Reply, call_wsgi, last_forwarded, trace, user_of
from werkzeug.middleware.proxy_fix import ProxyFix


def authenticate():
    if status := trace.authenticate():
        return "", status
    g.user = user_of(request)
    return None


def read_cache():
    status = trace.read_cache()
    return ("", status) if status else None


def preceded_by(hook, view):
    @functools.wraps(view)
    def checked(**arguments):
        return hook() or current_app.ensure_sync(view)(**arguments)

    return checked


login_required = functools.partial(preceded_by, authenticate)
cached = functools.partial(preceded_by, read_cache)


def is_staff():
    return "staff" in request.headers


def is_internal():
    return "internal" in request.headers


def handle_error(error):
    # Flask-Limiter's manual tells a handler to pass on the response of `on_breach`.
    if getattr(error, "response", None) is not None:
        return error.response
    trace.steps.append("error handler")
    return "", getattr(error, "code", 500)


def own_response(limit: Limit):
    trace.steps.append(f"response of {limit.name}")
    return Response(status=429)


def methods_of(route: Route) -> list[str]:
    return ["GET", "POST", "OPTIONS"] if route.style == "with options" else ["GET", "POST"]


def has_blueprint_limit(app: Application, route: Route) -> bool:
    """Whether Flask-Limiter applies a blueprint's limit to the route."""
    groups = [app.groups[name] for name in route.groups]
    if groups and groups[-1].exempt:
        return False
    return any(group.limit and group.exempt != "descendants" for group in groups)


class Site:
    """The code that a migration leaves as it is."""

    def __init__(self, app: Application) -> None:
        self.app = app
        self.flask = Flask(__name__, static_folder=None)
        self.flask.config["RATELIMIT_ENABLED"] = app.enabled
        if app.proxy == "resolved":
            self.flask.wsgi_app = ProxyFix(self.flask.wsgi_app)
        if app.error_handler:
            self.flask.register_error_handler(429 if app.error_handler == "denials" else Exception, handle_error)
        if app.authenticates == "before":
            self.flask.before_request(authenticate)
        self.install()
        if app.authenticates == "after":
            self.flask.before_request(authenticate)
        if app.has_cache:
            self.flask.before_request(read_cache)

        self.limit = functools.cache(self.create_limit)
        parent, child = self.blueprint("parent"), self.blueprint("child")
        for route in app.routes:
            view = self.view(route)
            owner = [self.flask, parent, child][route.depth]
            for segment in route.segments:
                owner.add_url_rule(f"/{segment}/<int:item>", view_func=view, methods=methods_of(route))
        parent.register_blueprint(child)
        self.flask.register_blueprint(parent)

    def blueprint(self, name: str) -> Blueprint:
        group = self.app.groups[name]
        blueprint = Blueprint(name, __name__, url_prefix=f"/{name}")
        if not group.limited_in_factory:
            self.limit_blueprint(blueprint, group)
        if group.authenticates:
            blueprint.before_request(authenticate)
        if group.limited_in_factory:
            self.limit_blueprint(blueprint, group)
        return blueprint

    def view(self, route: Route):
        def handle(*instance, item):
            return "", trace.view(request)

        async def handle_async(item):
            return handle(item=item)

        decorators = self.decorators(route)
        if route.has_cache:
            decorators.insert(0, cached)
        if route.login:
            decorators.insert(0 if route.login == "before" else len(decorators), login_required)
        if route.style == "class":
            members = {"get": handle, "post": handle, "decorators": decorators[::-1]}
            return type(route.name, (MethodView,), members).as_view(route.name)
        view = handle_async if route.style == "async" else handle
        view.__name__ = route.name
        for decorator in reversed(decorators):
            view = decorator(view)
        return view

    def send(self, message: Message) -> Reply:
        return call_wsgi(self.flask, message)


class Old(Site):
    def install(self):
        app = self.app
        self.limiter = AdjustedLimiter(
            self.key(app.key),
            default_limits=[app.default.old_rate()] if app.default else [],
            application_limits=[app.overall.old_rate()] if app.overall else [],
            storage_uri="counters://",
        )
        if app.skips_internal:
            self.limiter.request_filter(is_internal)
        self.limiter.init_app(self.flask)

    def address(self):
        return last_forwarded(request) if self.app.proxy == "x-forwarded-for" else get_remote_address()

    def key(self, kind):
        return {
            "": self.address,
            "user_or_ip": lambda: g.get("user") or self.address(),
            "token_or_none": lambda: request.headers.get("x-api-key"),
            "token_or_empty": lambda: request.headers.get("x-api-key", ""),
        }[kind]

    def create_limit(self, limit):
        def rate():
            text = limit.old_rate("paying" in request.headers)
            g.has_empty_rate = not text
            return text

        create = functools.partial(self.limiter.shared_limit, scope=limit.name) if limit.shared else self.limiter.limit
        return create(
            rate if limit.function else limit.old_rate(),
            key_func=self.key(limit.key) if limit.key else None,
            methods=accepted.methods_of(limit),
            per_method=limit.per_method,
            exempt_when=is_staff if limit.skips_staff else None,
            cost=limit.cost,
            deduct_when=(lambda response: response.status_code != 200) if limit.only_failures else None,
            override_defaults=accepted.Overrides(limit),
            on_breach=(lambda breached: own_response(limit)) if limit.own_response else None,
        )

    def limit_blueprint(self, blueprint, group):
        if group.limit:
            self.limit(group.limit)(blueprint)
            blueprint.before_request(lambda: self.limiter.check_at(blueprint.name))  # [order]
        if group.exempt == "alone":
            self.limiter.exempt(blueprint)
        elif group.exempt == "descendants":
            flags = ExemptionScope.DEFAULT | ExemptionScope.APPLICATION | ExemptionScope.DESCENDENTS
            self.limiter.exempt(blueprint, flags=flags)

    def decorators(self, route):
        decorators = [self.limit(limit) for limit in self.app.limits_of(route)]
        if route.exempt and has_blueprint_limit(self.app, route):
            return [self.limiter.exempt(flags=ExemptionScope.META), *decorators]  # [exempt in a blueprint]
        return [self.limiter.exempt, *decorators] if route.exempt else decorators


class New(Site):
    parameter = "<int:item>"
    methods_of = staticmethod(methods_of)

    def install(self):
        app = self.app
        self.limits = Limits(
            key=self.key(app.key),
            per_route=True,
            override_defaults=True,
            skip=is_internal if app.skips_internal else None,
            count_preflight=True,
            roll_back=False,
        )
        if app.default:
            self.flask.config["RATELIMIT_DEFAULT"] = app.default.new_rate()
        if app.overall:
            self.flask.config["RATELIMIT_APPLICATION"] = app.overall.new_rate()
        if app.error_handler == "everything":
            self.flask.register_error_handler(429, handle_error)
        self.limits.init_app(self.flask)

    def key(self, kind):
        address = by_ip(trusted_proxies=1) if self.app.proxy == "x-forwarded-for" else by_ip
        return {
            "": address,
            "user_or_ip": lambda: g.get("user") or address(request),
            "token_or_none": lambda: request.headers.get("x-api-key"),
            "token_or_empty": lambda: request.headers.get("x-api-key", "") or None,
        }[kind]

    def create_limit(self, limit):
        def rate():
            default = self.app.default.new_rate() if self.app.default else None
            return limit.new_rate("paying" in request.headers) or default

        options = {"name": limit.name, "cost": limit.cost, "methods": limit.methods or None}
        if limit.per_method:
            options["key"] = [self.key(limit.key or self.app.key), lambda request: request.method]
        elif limit.key:
            options["key"] = self.key(limit.key)
        if limit.skips_staff:
            options["skip"] = [is_internal, is_staff] if self.app.skips_internal else is_staff
        if limit.only_failures:
            options["refund_if"] = lambda status: status == 200
        if limit.keeps_defaults:
            options["override_defaults"] = False
        if limit.own_response:
            options["on_denied"] = lambda request, decision: own_response(limit)
        if limit.shared:
            options["per_route"] = False
        return self.limits.limit(rate if limit.function else limit.new_rate(), **options)

    def limit_blueprint(self, blueprint, group):
        has_nested = blueprint.name == "parent"
        if group.exempt == "descendants" or (group.exempt and not has_nested):
            exempt(blueprint)
        elif group.limit and group.limited_in_factory:
            self.limit(group.limit).init_app(self.flask, blueprint=blueprint)
        elif group.limit:
            self.limit(group.limit).init_app(blueprint)

    def decorators(self, route):
        if route.exempt:
            return [] if has_blueprint_limit(self.app, route) else [exempt]
        decorators = [self.limit(limit).flask for limit in reversed(self.app.limits_of(route))]
        if route.groups == ("parent",) and self.app.parent.exempt == "alone":
            return [exempt, *decorators]
        return decorators

    def route_limits(self):
        return testing.route_limits(self.flask)
