"""Recognizes what a limit is being attached to, so that the wrong kind of object is an error at startup."""

import inspect
from typing import TYPE_CHECKING, Any, NamedTuple

from ..._right_call import NotAFunction, is_function
from ..._store import is_async
from .._base.function import accepts, signature_of
from .._request.source import KeySource


class Kind(NamedTuple):
    """A kind of framework object."""

    name: str
    advice: str
    """How to limit such an object."""
    methods: tuple[str, ...]
    """The attach methods that accept it."""


FOR_DJANGO_SITE = 'Add "ratelimit.web.django.RateLimitMiddleware" to MIDDLEWARE, and set RATELIMIT'
FOR_ONE_VIEW = "For one view write @limit.flask, @limit.django or dependencies=[limit.fastapi()]"
FOR_VIEWS = (
    f"{FOR_ONE_VIEW}. For an application write limit.init_app(app) in Flask, and otherwise app = limit.asgi(app) or "
    "app = limit.wsgi(app)"
)
FOR_ASGI_APP = (
    'For a FastAPI or Starlette application write app.add_middleware(RateLimitMiddleware, limit="100/minute")'
)
FOR_NEW_LIMIT = f'Write RateLimit("5/second; 1000/day"), with options by keyword. {FOR_ASGI_APP}'
NOT_CALLABLE = (
    f"a RateLimit is not callable: attach it with the method for your framework. {FOR_ONE_VIEW}, and in REST framework "
    "throttle_classes = [limit.drf]. For an application write limit.init_app(app) in Flask, "
    "app.add_middleware(RateLimitMiddleware, limit=limit) in FastAPI, or RATELIMIT = limit in Django's settings"
)

# By package and class name, so that no framework is imported.
INSTANCES = {
    "flask.Flask": Kind("a Flask application", "Write limit.init_app(app)", ("init_app", "flask", "wsgi")),
    "flask.Blueprint": Kind("a Flask blueprint", "Write limit.init_app(blueprint)", ("init_app", "flask")),
    "flask_restful.Api": Kind("a Flask-RESTful Api", "Pass its application or blueprint to limit.init_app", ()),
    "quart.Quart": Kind("a Quart application", "Write app.asgi_app = limit.asgi(app.asgi_app)", ("asgi",)),
    "starlette.Starlette": Kind(
        "a Starlette or FastAPI application", "Write app.add_middleware(RateLimitMiddleware, limit=limit)", ("asgi",)
    ),
    "fastapi.APIRouter": Kind("a FastAPI router", "Write APIRouter(dependencies=[limit.fastapi()])", ("asgi",)),
    "starlette.Router": Kind("a Starlette router", "Write router = limit.asgi(router)", ("asgi",)),
    "django.WSGIHandler": Kind("a Django WSGI application", FOR_DJANGO_SITE, ("wsgi",)),
    "django.ASGIHandler": Kind("a Django ASGI application", FOR_DJANGO_SITE, ("asgi",)),
}
CLASSES = {
    "flask.View": Kind("a Flask view class", "Write @limit.flask", ("flask",)),
    "werkzeug.Response": Kind("a Flask response class", "Write @limit.flask", ("flask",)),
    "django.View": Kind("a Django view class", "Write @limit.django", ("django",)),
    "django.HttpResponseBase": Kind("a Django response class", "Write @limit.django", ("django",)),
    "starlette.HTTPEndpoint": Kind(
        "a Starlette endpoint class",
        "Give its Route middleware=[Middleware(RateLimitMiddleware, limit=limit)]",
        ("asgi",),
    ),
}

ADVICE = {
    "flask": "Put @limit.flask on a view function, a View class or a blueprint",
    "django": "Put @limit.django on a View class, or on each view function that takes the request",
    "fastapi": "Write dependencies=[limit.fastapi()] in the route's decorator",
    "drf": "Write throttle_classes = [limit.drf] in the view class, or @throttle_classes([limit.drf])",
}


class NotADependency:
    """An annotation that fails when FastAPI reads it, so that `Depends(limit)` is an error at startup."""

    @classmethod
    def __get_pydantic_core_schema__(cls, *_: object) -> None:
        raise TypeError(f"FastAPI got a RateLimit, which is neither a dependency nor an endpoint. {ADVICE['fastapi']}")


class NotCallable(NotAFunction):
    """The base of `RateLimit` that says what to write in place of `@limit` or `Depends(limit)`."""

    # Type checkers still reject such a call.
    if not TYPE_CHECKING:
        # Django's templates would otherwise call the limit in `{{ limit.name }}`.
        do_not_call_in_templates = True

        def __call__(self, *_targets: NotADependency, **_: object) -> None:
            raise TypeError(NOT_CALLABLE)


def check_limit(limit: Any) -> None:
    """Raises a TypeError if the first argument of `RateLimit` is callable, but is not a plan function."""
    if isinstance(limit, NotCallable):
        raise TypeError(f"limit is a RateLimit already, so attach it as it is. {FOR_VIEWS}")
    if isinstance(limit, KeySource):
        raise TypeError('limit is a key, must be a policy string. Write RateLimit("100/minute", key=by_ip)')
    if kind := kind_of(limit):
        raise TypeError(f'limit is {kind.name}. Create limit = RateLimit("100/minute") first. {kind.advice}')
    # `app.add_middleware(RateLimit)` passes the next middleware.
    if is_async(limit) and accepts(limit, 3) and not (accepts(limit, 0) or accepts(limit, 1)):
        raise TypeError(
            f"limit is {describe(limit)}, must be a policy string or a function of the request. {FOR_ASGI_APP}"
        )


def check_target(method: str, target: object) -> None:
    """Raises a TypeError that says what to write, unless this attach method of `RateLimit` accepts `target`."""
    kind = kind_of(target)
    if not (method in kind.methods if kind else fits(method, target)):
        raise wrong_target(method, target)


def wrong_target(method: str, target: object) -> TypeError:
    """Returns the error for an object that an attach method does not accept."""
    kind = kind_of(target)
    advice = ADVICE[method] if method == "drf" or (kind is None and method in ADVICE) else kind and kind.advice
    if method == "asgi" and isinstance(target, str):
        advice = FOR_ASGI_APP
    elif method == "asgi" and inspect.isfunction(target) and str(target.__module__).startswith("django."):
        advice = FOR_DJANGO_SITE
    called = "RateLimitMiddleware or limit.asgi" if method == "asgi" else f"limit.{method}"
    return TypeError(f"{called} got {kind.name if kind else describe(target)}. {advice or FOR_VIEWS}")


def kind_of(target: Any) -> Kind | None:
    # `__class__` sees through proxies such as Flask's `current_app`.
    kinds, bases = (CLASSES, target.__mro__) if isinstance(target, type) else (INSTANCES, target.__class__.__mro__)
    for base in bases:
        if kind := kinds.get(f"{base.__module__.partition('.')[0]}.{base.__name__}"):
            return kind
    return None


def fits(method: str, target: Any) -> bool:
    """Returns whether an object of no known kind can be called as this attach method would call it."""
    if not is_function(target):
        return False
    if method == "asgi":
        return accepts(target, 3)
    if method == "wsgi":
        return accepts(target, 2) and not is_async(target)
    # A view is neither an arbitrary class nor an application's `wsgi_app`.
    if method == "init_app" or isinstance(target, type) or getattr(target, "__name__", "") == "wsgi_app":
        return False
    return method == "flask" or not inspect.isfunction(target) or has_parameters(target)


def has_parameters(function: Any) -> bool:
    return bool(signature_of(function).parameters)


def describe(target: object) -> str:
    if isinstance(target, type):
        return f"the class {target.__name__}"
    if inspect.isroutine(target) and callable(target):
        return f"the function {getattr(target, '__name__', target)}"
    return type(target).__name__
