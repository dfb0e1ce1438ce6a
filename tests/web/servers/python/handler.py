"""The limits and the handler of each route, in every framework of Python."""

import json
import os
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

from interruptions import wait_in_task, wait_in_thread
from ratelimit import Limiter, ManualClock, shared
from ratelimit.web import RateLimit, RateLimited, by_header, by_ip, decisions

Respond = Callable[..., Any]
"""Creates a response from a body, a status and perhaps headers."""

DEADLINE_MS = 60_000
"""After a missed deadline, a store that hangs up would count as busy instead of failed."""

clock = ManualClock()
limiters: dict[str, Any] = {}
limits_by_path: dict[str, list[RateLimit]] = {}
inner_by_path: dict[str, dict[str, Callable[[Any], Any]]] = {}
stalled: list[Any] = []
"""The requests whose handlers have outlasted their timeout."""


def fail(_: object) -> None:
    raise LookupError("the application's own error")


def user(request: Any) -> Any:
    return request.headers.get("x-user")


def by_plan(limiter: Any, default: str | None = None) -> Callable[[Any], Any]:
    return lambda request: limiter.with_limits(text) if (text := request.headers.get("x-plan", default)) else limiter


def named_limiter(name: str, given: dict[str, Any]) -> Any:
    """Returns the limiter with this name, and removes its options from those of the limit."""
    options = {option: given.pop(option) for option in ("store", "on_store_error", "lockout_ms") if option in given}
    if name not in limiters and "store" in options:
        limiters[name] = shared(given["limit"], name=name, deadline_ms=DEADLINE_MS, **options)
    elif name not in limiters:
        limiters[name] = Limiter(given["limit"], clock=clock, **options)
    if key := given.pop("blocked", None):
        limiters[name].block(key, seconds=3600)
    return limiters[name]


def routes(respond: Respond, decorator: Any = None, without_status: Respond = str) -> list[tuple[str, list[RateLimit]]]:
    """Returns each path with its limits.

    `decorator` returns the framework's decorator of a limit, and `without_status` a denial that has only this body.
    """
    words: dict[str, dict[str, Any]] = {
        "key": {
            "header": by_header("x-key"),
            "host": by_header("host"),
            **{name: by_header(name) for name in ("Authorization", "PROXY-AUTHORIZATION", "cookie")},
            "proxy": by_ip(trusted_proxies=1),
            "ip": by_ip(),
            "peer": by_ip(trusted_proxies=0),
            "function": user,
            "list": [by_header("x-key"), user],
            "throws": fail,
        },
        "cost": {"function": lambda request: int(request.headers["x-cost"])},
        "skip": {"function": lambda request: "x-skip" in request.headers},
        "refund_if": {
            "success": lambda status: status < 400,
            "failure": range(500, 600),
            "always": lambda _: True,
            "throws": fail,
        },
        "on_denied": {
            "body": lambda *_: without_status("slow down"),
            "status": lambda *_: respond("slow down", 418, {}),
            "retry": lambda *_: respond("slow down", 429, {"Retry-After": "120"}),
            "cacheable": lambda *_: respond("slow down", 429, {"Cache-Control": "max-age=5"}),
        },
    }

    def limit(given: dict[str, Any]) -> RateLimit:
        if name := given.pop("limiter", None):
            limiter = named_limiter(name, given)
            given["limit"] = by_plan(limiter, given.pop("view")) if "view" in given else limiter
        elif given.pop("plan", None):
            given["limit"] = by_plan(Limiter(given["limit"], lockout_ms=given.pop("lockout_ms", None)))
        elif "store" in given:
            given["deadline_ms"] = DEADLINE_MS
        return RateLimit(**{name: words.get(name, {}).get(str(value), value) for name, value in given.items()})

    def is_right(_: Any) -> bool:
        return False

    for route in json.loads(Path(os.environ["ROUTES"]).read_text("utf-8")):
        limits_by_path[route["path"]] = list(map(limit, route["limits"]))
        inner = inner_by_path[route["path"]] = {"guard": guard}
        if decorator and "inner" in route:
            decorate = decorator(RateLimit(route["inner"], name="inner", clock=clock))
            inner.update(function=decorate(is_right), view=decorate(lambda _: respond("", 204, {})))
    return list(limits_by_path.items())


def guard(_: object) -> None:
    limiter = Limiter("sliding 1/hour", clock=clock)
    with limiter.guard("ada"), limiter.guard("ada"):
        pass


def make_calls(request: Any, header: str) -> Any:
    """Makes the calls in a header. Returns the denial of an inner view, unless that is ignored."""
    path = getattr(request, "path", None) or request.url.path
    for call in filter(None, request.headers.get(header, "").split(",")):
        match call.split():
            case ["wait", ms]:
                clock.advance(int(ms))
            case [inner, "caught"]:
                with suppress(RateLimited):
                    inner_by_path[path][inner](request)
            case [inner]:
                if getattr(result := inner_by_path[path][inner](request), "status_code", None) in (200, 429):
                    return result
            case [method, index, *cost]:
                getattr(limits_by_path[path][int(index)], method)(request, *map(int, cost))
    return None


def answer(request: Any, respond: Respond, stream: Respond) -> Any:
    """The handler under WSGI."""
    if (denial := make_calls(request, "x-calls")) is not None:
        return denial

    def finish() -> None:
        wait_in_thread(request.environ)
        make_calls(request, "x-later-calls")

    def parts(body: str) -> Iterator[str]:
        try:
            yield body
        finally:
            finish()

    if request.headers.get("x-end") == "disconnect":
        finish()
    return response_to(request, respond, lambda body, status: stream(parts(body), status))


async def answer_async(request: Any, respond: Respond, stream: Respond, is_django: bool = False) -> Any:
    """The handler under ASGI."""
    if (denial := make_calls(request, "x-calls")) is not None:
        return denial
    end = request.headers.get("x-end")

    async def finish() -> None:
        try:
            await wait_in_task(request.scope, end, cancels_on_disconnect=is_django)
        finally:
            make_calls(request, "x-later-calls")

    async def parts(body: str) -> AsyncIterator[str]:
        yield body
        await finish()

    def parts_in_thread(body: str) -> Iterator[str]:
        yield body
        make_calls(request, "x-later-calls")

    if end in ("disconnect", "cancel"):
        await finish()
    chosen = parts if is_django or end == "abort" else parts_in_thread
    return response_to(request, respond, lambda body, status: stream(chosen(body), status))


def response_to(request: Any, respond: Respond, stream: Respond) -> Any:
    body = "remaining=" + ",".join(str(decision.remaining) for decision in decisions(request))
    status = int(request.headers.get("x-status", 200))
    match request.headers.get("x-end"):
        case "throw":
            fail(request)
        case "stream" | "abort":
            return stream(body, status)
        case "cors":
            return respond(body, status, {"Access-Control-Allow-Methods": "POST"})
        case "cors-headers":
            return respond(body, status, {"Access-Control-Allow-Headers": "content-type"})
        case "constant":
            return constant_response(respond)
        case "timeout":
            stalled.append(request)
            status = 504
    return respond(body, status)


@cache
def constant_response(respond: Respond) -> Any:
    return respond("constant", 200)


def usage(request: Any) -> str:
    while stalled:
        make_calls(stalled.pop(), "x-later-calls")
    names = request.headers.get("x-limiters", "").split()
    return ",".join(str(limiters[name].usage(key)[0].used) for name in names for key in ("ada", "bob"))
