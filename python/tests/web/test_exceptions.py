"""An exception that leaves the ASGI or WSGI middleware: what is refunded, and what the client gets."""

from contextlib import suppress
from typing import Any

import litestar
import pytest
from fastapi import FastAPI, Response
from fastapi.middleware.cors import CORSMiddleware
from interfaces import INTERFACES, Broken, Request, call
from litestar import Litestar, get
from litestar.exceptions import NotAuthorizedException
from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.middleware import Middleware
from starlette.middleware.errors import ServerErrorMiddleware
from starlette.middleware.exceptions import ExceptionMiddleware
from starlette.routing import Route

from ratelimit import Limiter, RateLimited
from ratelimit.web import RateLimit

THREE = "sliding 3/hour"
LOGGED_IN = (201, 204, 302, 303)


@pytest.mark.parametrize(
    ("refund_if", "remaining"),
    [(range(500, 600), 3), ([404], 2), (lambda status: status != 401, 2), *(([ok, 500], 2) for ok in LOGGED_IN)],
)
def test_in_fastapi_it_is_a_500_unless_the_limit_counts_only_failures(refund_if: Any, remaining: int) -> None:
    limits = [RateLimit(THREE, refund_if=refund_if) for _ in range(2)]
    with pytest.raises(Broken):
        INTERFACES["fastapi"](limits, Request(status=None))
    assert [limit.limiter.remaining("192.0.2.1") for limit in limits] == [remaining] * 2


@pytest.mark.parametrize("interface", ["asgi", "wsgi"])
def test_it_counts_where_unknown_code_will_handle_it(interface: str) -> None:
    limit = RateLimit(THREE, refund_if=range(500, 600))
    with pytest.raises(Broken):
        INTERFACES[interface]([limit], Request(status=None))
    assert limit.limiter.remaining("192.0.2.1") == 2


class WrongPasswordError(Exception):
    pass


def raising(error: Exception) -> Any:
    """Returns a middleware that rejects every request."""

    async def reject(*_: Any) -> None:
        raise error

    return lambda app: reject


@pytest.mark.parametrize("error", [NotAuthorizedException(), WrongPasswordError()])
def test_an_exception_that_litestar_makes_a_401_counts(error: Exception) -> None:
    @get("/")
    async def page() -> None: ...

    app = Litestar(
        [page],
        middleware=[RateLimit(THREE, refund_if=range(500, 600)).asgi, raising(error)],
        exception_handlers={WrongPasswordError: lambda *_: litestar.Response("", status_code=401)},
        logging_config=None,
    )
    assert [call(app).status for _ in range(4)] == [401, 401, 401, 429]


def test_a_401_that_starlette_sends_as_a_500_counts() -> None:
    limit = RateLimit(THREE, refund_if=range(500, 600))
    with pytest.raises(HTTPException):
        call(Starlette(middleware=[Middleware(limit.asgi), Middleware(raising(HTTPException(401)))]))
    assert limit.limiter.remaining("192.0.2.1") == 2


@pytest.mark.parametrize(("has_private_handlers", "remaining"), [(True, 3), (False, 2)])
def test_for_a_routes_limit_it_is_a_500_if_starlette_shows_its_handlers(
    has_private_handlers: bool, remaining: int
) -> None:
    async def chat(request: Any) -> None:
        if not has_private_handlers:
            del request.app.middleware_stack.app._exception_handlers
        raise Broken

    limit = RateLimit(THREE, refund_if=range(500, 600))
    with pytest.raises(Broken):
        call(Starlette(routes=[Route("/", chat, middleware=[Middleware(limit.asgi)])]))
    assert limit.limiter.remaining("192.0.2.1") == remaining


def unauthorized(*_: Any) -> Response:
    return Response(status_code=401)


async def catching(request: Any, call_next: Any) -> Any:
    try:
        return await call_next(request)
    except WrongPasswordError:
        return unauthorized()


class Catching:
    def __init__(self, app: Any) -> None:
        self.app = app

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        try:
            await self.app(scope, receive, send)
        except WrongPasswordError:
            await unauthorized()(scope, receive, send)


@pytest.mark.parametrize(
    ("add_outside", "statuses"),
    [
        (lambda app: app.add_exception_handler(Exception, unauthorized), [401, 401, 401, 429]),
        (lambda app: app.add_exception_handler(500, unauthorized), [401, 401, 401, 429]),
        (lambda app: app.middleware("http")(catching), [401, 401, 401, 429]),
        (lambda app: app.add_middleware(Catching), [401, 401, 401, 429]),
        (lambda app: app.add_middleware(ExceptionMiddleware, {WrongPasswordError: unauthorized}), [401, 401, 401, 429]),
        (lambda app: app.add_middleware(ServerErrorMiddleware, unauthorized), [401, 401, 401, 429]),
        (lambda app: app.add_middleware(CORSMiddleware), [500] * 4),
    ],
)
def test_it_is_no_500_if_outer_code_can_make_it_a_401(add_outside: Any, statuses: list[int]) -> None:
    app = FastAPI()
    app.add_middleware(RateLimit(THREE, refund_if=range(500, 600)).asgi)
    add_outside(app)

    @app.get("/")
    async def log_in() -> None:
        raise WrongPasswordError

    async def server(scope: Any, receive: Any, send: Any) -> None:
        with suppress(WrongPasswordError):
            await app(scope, receive, send)

    assert [call(server).status for _ in statuses] == statuses


def test_a_limit_around_the_application_sees_the_500_of_its_handler() -> None:
    app, limit = FastAPI(), RateLimit(THREE, refund_if=range(500, 600))
    app.add_exception_handler(Exception, lambda *_: Response(status_code=500))

    @app.get("/")
    async def chat() -> None:
        raise Broken

    with pytest.raises(Broken):
        call(limit.asgi(app))
    assert limit.limiter.remaining("192.0.2.1") == 3


def guarded() -> FastAPI:
    app, mails = FastAPI(), Limiter("sliding 1/hour")

    @app.get("/mail")
    async def mail() -> None:
        with mails.guard("ada"):
            pass

    return app


@pytest.mark.parametrize("is_mounted", [True, False])
def test_the_denial_of_a_guard_in_an_inner_application_is_a_429(is_mounted: bool) -> None:
    limit, app = RateLimit(THREE, refund_if=[500]), FastAPI()
    app.add_middleware(limit.asgi)
    app.mount("/", guarded())
    served = app if is_mounted else limit.asgi(guarded())
    allowed, denied = call(served, "/mail"), call(served, "/mail")
    assert (allowed.status, denied.status, "retry-after" in dict(denied.headers)) == (200, 429, True)
    assert limit.limiter.remaining("192.0.2.1") == 1


@pytest.mark.parametrize("handled", [RateLimited, 429])
def test_a_500_that_the_application_chooses_for_a_denial_is_sent(handled: Any) -> None:
    app = guarded()
    app.add_exception_handler(handled, lambda *_: Response("own", 500))
    served = RateLimit(THREE).asgi(app)
    call(served, "/mail")
    answer = call(served, "/mail")
    assert (answer.status, answer.body) == (500, b"own")


def expired(_: Any) -> str:
    raise WrongPasswordError


def raise_401(*_: Any) -> None:
    raise HTTPException(401)


@pytest.mark.parametrize("function", ["key", "cost", "skip"])
@pytest.mark.parametrize("is_around", [False, True])
@pytest.mark.parametrize("handler", [unauthorized, raise_401])
def test_the_error_of_a_function_reaches_the_handler_for_it(function: str, is_around: bool, handler: Any) -> None:
    app, limit = FastAPI(), RateLimit(THREE, **{function: expired})
    app.add_exception_handler(WrongPasswordError, handler)
    if not is_around:
        app.add_middleware(limit.asgi)
    assert call(limit.asgi(app) if is_around else app).status == 401


def test_the_error_of_a_function_still_reaches_the_server_after_a_handler_for_all_errors() -> None:
    app = FastAPI()
    app.add_exception_handler(Exception, unauthorized)
    app.add_middleware(RateLimit(THREE, key=expired).asgi)
    with pytest.raises(WrongPasswordError):
        call(app)
