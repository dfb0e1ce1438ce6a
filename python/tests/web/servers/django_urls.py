"""The views of a Django project for the tests, with limits at every level."""

from collections.abc import Iterator

from django.core.exceptions import PermissionDenied
from django.http import HttpRequest, HttpResponse, HttpResponseBase, StreamingHttpResponse
from django.urls import path

import ratelimit
from ratelimit.web import RateLimit, by_header, exempt

by_client = by_header("x-client")
failures = RateLimit("3/day", key=by_client, refund_if=[(100, 399)], name="failures")


@exempt
def ready(_: HttpRequest) -> HttpResponse:
    return HttpResponse("ready")


@failures.django
def log_in(request: HttpRequest) -> HttpResponse:
    if request.GET["password"] != "right":
        raise PermissionDenied
    return HttpResponse("welcome")


@ratelimit.limit("1/day")
def decorated(_: HttpRequest) -> HttpResponse:
    return HttpResponse("hello")


def stream(_: HttpRequest) -> HttpResponseBase:
    def parts() -> Iterator[bytes]:
        for number in range(10):
            yield b"%d" % number

    return StreamingHttpResponse(parts(), headers={"Content-Length": "10"})


urlpatterns = [
    path("ready", ready),
    path("login", log_in),
    path("decorated", decorated),
    path("stream", stream),
]
