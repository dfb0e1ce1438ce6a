"""A limit by user on an `APIView` counts the users that REST framework authenticates."""

from types import SimpleNamespace
from typing import Any

import pytest
from django.http import HttpRequest
from django.urls import path
from interfaces import call, django_site, passed, warns
from rest_framework.authentication import BaseAuthentication
from rest_framework.response import Response
from rest_framework.views import APIView

from ratelimit.web import RateLimit, exempt


class Token(BaseAuthentication):
    def authenticate(self, request: Any) -> Any:
        user = request.headers.get("x-token")
        return user and (SimpleNamespace(pk=user, is_authenticated=True), None)


@pytest.mark.parametrize("server", ["wsgi", "asgi"])
@pytest.mark.parametrize("is_exempt", [False, True])
def test_each_user_has_a_counter(server: str, is_exempt: bool, caplog: Any) -> None:
    @RateLimit("sliding 3/hour", key=lambda request: request.user.pk).django
    class Report(APIView):
        authentication_classes = (Token,)

        def get(self, _: Any) -> Response:
            return Response()

    with django_site(server, [path("", (exempt(Report) if is_exempt else Report).as_view())]) as app:
        with warns(caplog):
            assert [passed(app, times=4, lines=[("x-token", user)]) for user in (b"ada", b"bob")] == [3, 3]
        with warns(caplog, "missing_key"):
            assert passed(app, times=4) == 4


def report_with(limit: RateLimit, *throttles: Any) -> Any:
    @limit.django
    class Report(APIView):
        authentication_classes = (Token,)
        throttle_classes = throttles

        def get(self, _: Any) -> Response:
            return Response()

    return django_site("wsgi", [path("", Report.as_view())])


def by_user(request: Any) -> Any:
    return request.user.pk


ADA = [("x-token", b"ada")]


def test_users_are_counted_where_anonymous_clients_are_allowed(caplog: Any) -> None:
    with report_with(RateLimit("sliding 3/hour", key=by_user, on_missing_key="allow")) as app, warns(caplog):
        assert [passed(app, lines=ADA), passed(app)] == [3, 8]


def test_a_missing_key_is_denied_before_any_token_is_checked() -> None:
    with report_with(RateLimit("sliding 3/hour", key=by_user, on_missing_key="deny")) as app:
        assert call(app, lines=ADA).status == 403


def test_a_limit_that_is_also_a_throttle_counts_once() -> None:
    limit = RateLimit("sliding 3/hour", key=by_user)
    with report_with(limit, limit.drf) as app:
        assert passed(app, lines=ADA) == 3


def test_the_functions_get_the_request_of_django_both_times() -> None:
    """The `POST` of REST framework's request would parse the body, and reject a type that the view reads itself."""
    limit = RateLimit(
        "sliding 3/hour", key=lambda request: request.user.pk if isinstance(request, HttpRequest) else None
    )
    with report_with(limit) as app:
        assert passed(app, lines=ADA) == 3
