"""The types of the package. mypy and pyright check this file and each `assert_type`."""

from collections.abc import Awaitable, Callable
from typing import Any, Literal

import numpy as np
from fastapi import FastAPI
from numpy.typing import NDArray
from typing_extensions import assert_type

import ratelimit
from ratelimit import Decision, DecisionArrays, Decisions, Limiter, RateLimited, Stats
from ratelimit.web import RateLimit, RateLimitMiddleware, by, by_header, by_ip

limiter = Limiter("5/second")

assert_type(limiter.check("ada"), Decision)
assert_type(limiter.check(("ada", b"x", memoryview(b"y")), cost=2), Decision)
assert_type(limiter.allow(b"ada"), bool)
assert_type(limiter.check_many(["ada", b"bob", ("c", "d")]), Decisions)
names: NDArray[np.bytes_] = np.array([b"ada"])
assert_type(list(limiter.check_many(["ada"])), list[Decision])
assert_type(limiter.check_many(["ada"])[0], Decision)
assert_type(limiter.check_many(["ada"])[:1], list[Decision])
assert_type(limiter.check_many(names), DecisionArrays)
assert_type(limiter.check_many(names).remaining, NDArray[np.uint32])
assert_type(limiter.stats(), Stats)
assert_type(limiter.check("ada").kind, Literal["allowed", "denied", "saturated", "exceeds_limit"])
assert_type(limiter.check("ada").retry_after, float | None)
assert_type(ratelimit.fixed_window(5, per_seconds=1), Limiter)


@limiter.limit(key=lambda user, text: user)
def send(user: str, text: str = "") -> int:
    return len(user + text)


@ratelimit.limit("5/minute")
async def fetch(url: str, *, retries: int = 3) -> bytes:
    return url.encode() * retries


@ratelimit.sleep_and_retry
@ratelimit.limits(calls=15, period=900)
def call_api(url: str) -> str:
    return url


class Client:
    """Has a method under a limit."""

    @limiter.limit(key=lambda self, number: self.name)
    def call(self, number: int) -> list[int]:
        return [number]

    name = "client"


# A wrong type must be an error of the checker. An ignored error that does not exist is an error too.
send(5)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
send("ada", "hello", "more")  # type: ignore[call-arg]  # pyright: ignore[reportCallIssue]
limiter.check(1.5)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
assert_type(send("ada", text="hello"), int)
assert_type(call_api("url"), str)
assert_type(Client().call(5), list[int])
needs: Callable[[str], Awaitable[bytes]] = fetch

login = RateLimit("5/minute", key=by_ip(trusted_proxies=1), refund_if=lambda status: status < 400)
by_user = RateLimit(lambda request: "5/minute", key=[by(lambda request: request.user), by_header("x-part")])
app = FastAPI()
app.add_middleware(RateLimitMiddleware, limit="100/minute", key=by_header("x-api-key"), cost=2)
app.add_middleware(RateLimitMiddleware, limit="100/minute", costs=2)  # type: ignore[call-arg]  # pyright: ignore


@login.flask
def view(number: int) -> str:
    return str(number)


@login.django
async def async_view(number: int) -> str:
    return str(number)


assert_type(view(5), str)
view("5")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
answers: Callable[[int], Awaitable[str]] = async_view


async def run() -> None:
    """Awaits a function, and enters a guard in both ways."""
    assert_type(await fetch("url", retries=1), bytes)
    with limiter.guard("ada") as decision:
        assert_type(decision, Decision)
    try:
        async with limiter.guard("ada", cost=2) as decision:
            assert_type(decision.limit, int)
    except RateLimited as refused:
        assert_type(refused.decision, Decision)


def advise(decision: Decision) -> Any:
    """Matches each kind once, so the checker knows that no other is left."""
    match decision.kind:
        case "allowed":
            return decision.remaining
        case "denied" | "saturated":
            return decision.retry_after
        case "exceeds_limit":
            return None
