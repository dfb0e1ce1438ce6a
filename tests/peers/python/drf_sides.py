"""A REST framework project behind one proxy, with the guide's throttles and two scopes, before and after its port.

The scope "uploads" is on a view of the project. The scope "login" is on a library's view, which a port cannot edit.
"""

import ast
import json
import sys
import time
from contextlib import contextmanager
from types import ModuleType, SimpleNamespace
from unittest import mock

from django.http import HttpResponse
from django.test import override_settings
from django_ports import serve
from porting import GUIDE, run_example, spans
from rest_framework.authentication import BaseAuthentication
from rest_framework.settings import api_settings
from rest_framework.throttling import SimpleRateThrottle
from rest_framework.views import APIView
from traffic import PROXY, Message

LIBRARY = "REST framework or Django Ninja throttles"
SECTION = GUIDE.section(f"Coming from {LIBRARY}", subsections=False)
RATE = "5/day"
OLD_SETTINGS = {
    "DEFAULT_THROTTLE_CLASSES": [
        "shop.throttles.AnonThrottle",
        "shop.throttles.UserThrottle",
        "rest_framework.throttling.ScopedRateThrottle",
    ],
    "DEFAULT_THROTTLE_RATES": {"uploads": RATE, "login": RATE},
    "NUM_PROXIES": 1,
}


def guest(number):
    return {"x-forwarded-for": "192.0.2.1"}


def two_forgers(number):
    return {"x-forwarded-for": f"198.51.100.{number}, 192.0.2.{number % 2}"}


def ten_users(number):
    return {"x-forwarded-for": "192.0.2.1", "user": f"user{number % 10}"}


def roaming_user(number):
    return {"x-forwarded-for": f"192.0.2.{number}", "user": "ada"}


class UserFromHeader(BaseAuthentication):
    def authenticate(self, request):
        user = request.headers.get("user")
        return SimpleNamespace(pk=user, is_authenticated=user is not None), None


@contextmanager
def project(throttles, settings, scope, headers_of, own_classes=(), **django_settings):
    """Yields a call to a view that has this scope. `throttles` has the names of the module `shop.throttles`."""
    module = ModuleType("shop.throttles")
    vars(module).update(throttles)
    sys.modules["shop.throttles"] = module
    cache = {"BACKEND": "django.core.cache.backends.locmem.LocMemCache"}
    with (
        override_settings(REST_FRAMEWORK=settings, CACHES={"default": cache}),
        # The framework binds these two when it is imported.
        mock.patch.object(SimpleRateThrottle, "THROTTLE_RATES", api_settings.DEFAULT_THROTTLE_RATES),
        mock.patch.object(SimpleRateThrottle, "timer", staticmethod(time.time)),
    ):
        SimpleRateThrottle.cache.clear()

        class View(APIView):
            authentication_classes = (UserFromHeader,)
            throttle_classes = (*own_classes, *api_settings.DEFAULT_THROTTLE_CLASSES)
            throttle_scope = scope

            def post(self, request):
                return HttpResponse()

        send = serve(View.as_view(), DEBUG_PROPAGATE_EXCEPTIONS=True, **django_settings)

        def call(number):
            status = send(Message("POST", "/port", "", PROXY, headers_of(number), b"")).status
            assert status in (200, 429), status
            return status == 200

        yield call


def before(scope, headers_of):
    return project(run_example(LIBRARY, "py"), OLD_SETTINGS, scope, headers_of, MIDDLEWARE=[])


def after(scope, headers_of):
    option = spans(SECTION.row("`NUM_PROXIES`, `NINJA_NUM_PROXIES`")[1])[0]
    behind_proxy = f"client_ip = by_ip({option}={OLD_SETTINGS['NUM_PROXIES']})"
    throttles = run_example(LIBRARY, "python", {"client_ip = by_ip": behind_proxy})
    own_classes = ()
    if scope == "uploads":
        own_classes = port_uploads(throttles)
        scope = None
    django_settings = {
        "MIDDLEWARE": ["ratelimit.web.django.RateLimitMiddleware"],
        "RATELIMIT_DEFAULTS": {"key": throttles["client_ip"]},
    }
    return project(throttles, port_settings(), scope, headers_of, own_classes, **django_settings)


def port_settings():
    """Returns the table's default classes, and those old classes and settings that the text below the table names."""
    kept = spans(SECTION.text.rpartition("|\n")[2])
    classes = json.loads(spans(SECTION.row("`DEFAULT_THROTTLE_CLASSES`")[1])[0])
    classes += [path for path in OLD_SETTINGS["DEFAULT_THROTTLE_CLASSES"] if path.rpartition(".")[2] in kept]
    settings = {name: value for name, value in OLD_SETTINGS.items() if name in kept}
    if "DEFAULT_THROTTLE_RATES" in settings:
        settings["DEFAULT_THROTTLE_RATES"] = {"login": RATE}  # Only the library's scope.
    return {**settings, "DEFAULT_THROTTLE_CLASSES": classes}


def port_uploads(throttles):
    """Returns the view's classes. Its row has their assignment, then an option, and the limit to copy that from."""
    assignment, *copied = spans(SECTION.row('`throttle_scope = "uploads"`')[1])
    options = {}
    if copied:
        option, limit = copied
        options[option] = eval(argument_in_example(limit, option), throttles)
    _, old_rate, new_rate = spans("".join(SECTION.row("`DEFAULT_THROTTLE_RATES`")))
    policy = json.loads(new_rate).replace(json.loads(old_rate), RATE)
    names = {"uploads": throttles["limits"].limit(policy, name="uploads", **options)}
    exec(assignment, names)
    return names["throttle_classes"]


def argument_in_example(limit, option):
    """Returns the code that the example passes as an option of one of its limits."""
    for statement in ast.parse(SECTION.block("python")).body:
        if ast.unparse(statement).startswith(f"{limit} = "):
            arguments = {keyword.arg: keyword.value for keyword in statement.value.keywords}
            return ast.unparse(arguments[option])
    raise LookupError(f"{SECTION.name}: the example has no limit {limit!r}")
