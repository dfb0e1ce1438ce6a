"""The guide's example for django-ratelimit, with further limits that are ported by its table."""

import time
import uuid
from functools import partial
from types import ModuleType

import django_ratelimit.core
import django_sites  # noqa: F401
from django.core.handlers.wsgi import WSGIHandler
from django.test import override_settings
from django.urls import path
from porting import LONG, SHORT, Port, identify, run_example
from traffic import call_wsgi

# `django_sites` configures Django, but it also stops the peer's clock.
django_ratelimit.core.time = time

OLD_LONG = '@ratelimit(key="ip", rate="50/h")'


def serve(view, **settings):
    """Replaces the project's settings. The ports have a process of their own, so nothing restores them."""
    urls = ModuleType("urls")
    urls.urlpatterns = [path("port", view)]
    override_settings(ROOT_URLCONF=urls, **settings).enable()
    return partial(call_wsgi, WSGIHandler())


def before(edits):
    view = run_example("django-ratelimit", "py", edits)["search"]
    cache = {"BACKEND": "django.core.cache.backends.locmem.LocMemCache", "LOCATION": uuid.uuid4().hex}
    return serve(view, MIDDLEWARE=[], CACHES={"default": cache})


def after(edits):
    view = run_example("django-ratelimit", "python", edits)["search"]
    return serve(view, MIDDLEWARE=["ratelimit.web.django.RateLimitMiddleware"])


def user_of(request):
    """Authenticates in the key function of the second limit."""
    return identify(request.headers)


IMPORT = {"from django.http": f"from {__name__} import user_of\nfrom django.http"}
NEW_LONG = f'@limits.limit("sliding {LONG}", name="long").django'
# It precedes a limit whose key function authenticates, so it must keep counting wrong credentials.
NEW_OUTER = NEW_LONG.replace('name="long"', 'name="long", roll_back=False')

PORTS = [
    Port(
        "decorators with the same options",
        partial(before, {"def search": f"{OLD_LONG}\ndef search"}),
        partial(after, {"sliding 5/m": f"sliding {SHORT}; sliding {LONG}"}),
    ),
    Port(
        "decorators with different options",
        partial(before, {'key="ip"': 'key="header:token"', "def search": f"{OLD_LONG}\ndef search"}),
        partial(
            after,
            {
                'name="search"': 'name="search", key=lambda request: request.headers.get("token", "")',
                "def search": f"{NEW_LONG}\ndef search",
            },
        ),
    ),
    Port(
        "optional login",
        partial(
            before,
            {**IMPORT, '@ratelimit(key="ip"': f"{OLD_LONG}\n@ratelimit(key=lambda group, request: user_of(request)"},
        ),
        partial(after, {**IMPORT, "@limits": f"{NEW_OUTER}\n@limits", 'name="search"': 'name="search", key=user_of'}),
        checks_tokens=True,
    ),
]
