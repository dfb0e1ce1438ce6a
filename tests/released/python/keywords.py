"""Arguments that the other programs pass by position."""

import asyncio

import fastapi
import httpx
import ratelimit
import requests
from ratelimit import AllDecisions, Decision, Decisions, Limiter, SharedLimiter, Stats, Usage
from ratelimit.httpx import AsyncPacedTransport, PacedTransport
from ratelimit.metrics import opentelemetry
from ratelimit.requests import PacedAdapter
from ratelimit.web import RateLimit, RateLimitMiddleware
from ratelimit.web.fastapi import rate_limited as for_fastapi
from ratelimit.web.flask import rate_limited as for_flask
from typing_extensions import assert_type


async def common_methods(limiter: Limiter | SharedLimiter) -> None:
    assert_type(limiter.usage(key="ada") + await limiter.ausage(key="ada"), tuple[Usage, ...])
    assert_type(await limiter.ablock(key="bob", seconds=1.5), Decision)
    assert limiter.limit(timeout=1.5)(lambda: 5)() == 5


async def type_checked_only(limiter: Limiter, many: Decisions, request: fastapi.Request, error: Exception) -> None:
    """These need a server or a request."""
    paced = PacedTransport(limiter=limiter, timeout=None)
    paced.handle_request(request=httpx.Request("GET", "/"))
    paced.close()
    async with AsyncPacedTransport(limiter=limiter, timeout=None) as transport:
        await transport.handle_async_request(request=httpx.Request("GET", "/"))
    await transport.aclose()
    adapter = PacedAdapter(limiter=limiter, timeout=None)
    assert_type(adapter.send(request=requests.PreparedRequest()), requests.Response)
    adapter.close()
    await for_fastapi(connection=request, raised=error)
    assert_type(for_flask(raised=error).status_code, int)
    AllDecisions(decisions=many, refusal=None, index=None)


local = Limiter("sliding 9/day", clock=ratelimit.ManualClock())
asyncio.run(common_methods(local))
asyncio.run(common_methods(ratelimit.shared("sliding 9/day", name="keywords", store="memory://")))
assert_type(local.usage_at(key="ada", now_ms=0), tuple[Usage, ...])
ratelimit.limit(policies="5/minute")
assert Stats(allowed=1, denied=2, saturated=3, exceeds_limit=4) == (1, 2, 3, 4)

limit = RateLimit("9/day")
assert assert_type(limit.enabled, bool)
limit.enabled = False
middleware = RateLimitMiddleware(app=fastapi.FastAPI(), limit=limit)
assert assert_type(middleware.limit, RateLimit | None) is limit and isinstance(middleware.app, fastapi.FastAPI)

opentelemetry.observe(limiters={"api": local})
