"""An exception that leaves the ASGI or WSGI middleware: what is refunded, and what the client gets."""

from typing import Any

import pytest
from fastapi import FastAPI, Response
from interfaces import INTERFACES, Broken, Request, call
from litestar import Litestar, get
from litestar.exceptions import NotAuthorizedException

from ratelimit import Limiter, RateLimited
from ratelimit.web import RateLimit

THREE = "sliding 3/hour"
LOGGED_IN = (201, 204, 302, 303)


@pytest.mark.parametrize("interface", ["asgi", "fastapi", "wsgi"])
@pytest.mark.parametrize(
    ("refund_if", "remaining"),
    [(range(500, 600), 3), ([404], 2), (lambda status: status != 401, 2), *(([ok, 500], 2) for ok in LOGGED_IN)],
)
def test_it_is_a_500_unless_the_limit_counts_only_failures(interface: str, refund_if: Any, remaining: int) -> None:
    limits = [RateLimit(THREE, refund_if=refund_if) for _ in range(2)]
    with pytest.raises(Broken):
        INTERFACES[interface](limits, Request(status=None))
    assert [limit.limiter.remaining("192.0.2.1") for limit in limits] == [remaining] * 2


def test_a_raised_401_is_no_500() -> None:
    def authentication(app: Any) -> Any:
        async def reject(*_: Any) -> None:
            raise NotAuthorizedException

        return reject

    @get("/")
    async def page() -> None: ...

    limit = RateLimit(THREE, refund_if=range(500, 600))
    app = Litestar([page], middleware=[limit.asgi, authentication], logging_config=None)
    assert [call(app).status for _ in range(4)] == [401, 401, 401, 429]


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
