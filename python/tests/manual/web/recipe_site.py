"""Serves the limits of a page in FastAPI, Flask or Django."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

import flask
import pytest
from django.http import HttpResponse
from django.urls import path
from fastapi import FastAPI, Request
from fastapi.responses import PlainTextResponse
from interfaces import django_site
from test_recipes import Page

from ratelimit.web import RateLimit, RateLimitMiddleware

Handler = Callable[[Any], object]
FRAMEWORKS = ("fastapi", "flask", "django")


class Site:
    """Serves a route behind limits, in one framework."""

    def __init__(self, framework: str, page: Page, stack: ExitStack) -> None:
        self.framework, self.page, self._stack = framework, page, stack

    def serve(self, *names: str, handler: Handler = lambda _: "") -> Any:
        """Returns an application whose route `/` has the page's limits of these names, outermost first."""
        return getattr(self, f"_{self.framework}")([self.page[name] for name in names], handler)

    def _fastapi(self, limits: list[RateLimit], handler: Handler) -> Any:
        app = FastAPI()
        app.add_middleware(RateLimitMiddleware)

        @app.get("/", dependencies=[limit.fastapi() for limit in limits])
        async def view(request: Request) -> PlainTextResponse:
            return PlainTextResponse(str(handler(request)))

        return app

    def _flask(self, limits: list[RateLimit], handler: Handler) -> Any:
        app = flask.Flask("shop")
        view: Any = lambda: str(handler(flask.request))  # noqa: E731
        for limit in reversed(limits):
            view = limit.flask(view)
        app.get("/")(view)
        return app

    def _django(self, limits: list[RateLimit], handler: Handler) -> Any:
        view: Any = lambda request: HttpResponse(str(handler(request)))  # noqa: E731
        for limit in reversed(limits):
            view = limit.django(view)
        middleware = ["ratelimit.web.django.RateLimitMiddleware"]
        return self._stack.enter_context(django_site("wsgi", [path("", view)], MIDDLEWARE=middleware))


@pytest.fixture(params=FRAMEWORKS)
def site(request: pytest.FixtureRequest, page: Page) -> Iterator[Site]:
    """Serves the importing module's `page` fixture in each framework."""
    with ExitStack() as stack:
        yield Site(request.param, page, stack)
