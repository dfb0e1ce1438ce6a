"""Django's command `limits`, and dotted paths in its settings."""

import io

import django
from django.conf import settings
from django.core.management import call_command
from django.http import HttpResponse
from django.test import Client
from django.urls import path
from ratelimit import ManualClock
from ratelimit.testing import route_limits

OPTIONS = ("limit", "key", "cost", "refund_if", "on_denied", "clock")
limit = "sliding 2/day"
cost = 2
refund_if = range(500, 600)
store = "memory://"
clock = ManualClock()


def key(request: object) -> str:
    return "ada"


def skip(request: object) -> bool:
    return False


def on_denied(request: object, decision: object) -> HttpResponse:
    return HttpResponse(status=418)


settings.configure(
    ALLOWED_HOSTS=["testserver"],
    INSTALLED_APPS=["ratelimit.web.django"],
    MIDDLEWARE=["ratelimit.web.django.RateLimitMiddleware"],
    RATELIMIT={"name": "site", "skip": ["__main__.skip"], **{name: f"__main__.{name}" for name in OPTIONS}},
    RATELIMIT_DEFAULTS={"store": "__main__.store"},
    ROOT_URLCONF="__main__",
)
django.setup()
urlpatterns = [path("home", lambda request: HttpResponse())]

assert [Client().get("/home").status_code for _ in range(2)] == [200, 418]
assert [each.name for each in route_limits()["GET /home"]] == ["site"]
output = io.StringIO()
call_command("limits", stdout=output)
assert "site" in output.getvalue()
