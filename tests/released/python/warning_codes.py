"""The warning codes of paced clients and middleware."""

import asyncio
import logging.handlers

import fastapi
import flask
import httpx
import ratelimit.web
from ratelimit import Limiter
from ratelimit.httpx import PacedTransport
from ratelimit.web import RateLimit, RateLimitMiddleware

log = logging.handlers.BufferingHandler(100)
logging.getLogger("ratelimit").addHandler(log)


def expect_warning(code: str) -> None:
    codes = [vars(record)["ratelimit_warning"] for record in log.buffer]
    assert code in codes, (code, codes)
    log.flush()


def request_and_settle(*limits: RateLimit) -> None:
    def view() -> str:
        limits[0].settle(flask.request, 2)
        return "hello"

    for limit in limits:
        view = limit.flask(view)
    app = flask.Flask("released")
    app.add_url_rule("/", view_func=view)
    assert app.test_client().get("/").status_code == 200


limiter = Limiter("9/day")
PacedTransport(limiter, timeout=0, transport=httpx.HTTPTransport(retries=1))
expect_warning("unpaced")
pausing = httpx.MockTransport(lambda _: httpx.Response(429, headers={"Retry-After": "120"}))
httpx.Client(transport=PacedTransport(limiter, timeout=0, transport=pausing)).get("https://api.example.com")
expect_warning("long_pause")

request_and_settle(RateLimit(limiter), RateLimit(limiter, dry_run=True))
expect_warning("shared_counters")
request_and_settle(RateLimit(limiter), RateLimit("9/day", dry_run=True, cost=lambda: int("many")))
expect_warning("dry_run_failed")

api = fastapi.FastAPI()
for lockout_ms in (1, 2):
    api.add_middleware(RateLimitMiddleware, limit="9/day", name="api", lockout_ms=lockout_ms)
asyncio.run(httpx.AsyncClient(transport=httpx.ASGITransport(api)).get("http://localhost/"))
expect_warning("split_over_routes")

request_and_settle(ratelimit.web.Limits().limit("9/day", name="early"))
expect_warning("not_configured")


@ratelimit.Concurrency(1).hold("ada")
def stream() -> flask.Response:
    return flask.Response(letter for letter in "hello")


stream()
expect_warning("stream_not_held")

routed = fastapi.FastAPI(dependencies=[fastapi.Depends(RateLimit("9/day", per_route=True).fastapi)])
own_limit = fastapi.Depends(RateLimit("5/day", name="own", override_defaults=True).fastapi)
routed.add_api_route("/", lambda: "hello", dependencies=[own_limit])
asyncio.run(httpx.AsyncClient(transport=httpx.ASGITransport(routed)).get("http://localhost/"))
expect_warning("not_counted")

ratelimit.web.by_ip({"REMOTE_ADDR": "10.0.0.1", "HTTP_X_REAL_IP": "203.0.113.9"})
expect_warning("missing_forwarding_field")
