"""Locks a client out for as long as it keeps retrying.

A denied request normally takes no permit, so retrying costs nothing. Here each denial is charged. A client gets a
429 whenever it has sent five requests in the last minute, allowed or denied. The response asks it to wait the whole
minute. The default `Retry-After` ignores the charge, so a client that obeyed it could stay locked out.

Keep the sliding window, which forgets all retries after a minute without requests. A token bucket accumulates them
as debt, so a short flood could lock an address out for days.

Each retry costs a round trip to the store, which `acharge` keeps from blocking the event loop. Charge exactly the
limit's key, which is `(route, key)` under `per_route`.

In Flask, make the function a plain `def` that calls `charge`. Flask's `Response` and Django's `HttpResponse` take
`status=429`.

Start Redis, and run `uvicorn counted_retries:app`.
"""

from fastapi import FastAPI, Request, Response

from ratelimit import Decision
from ratelimit.web import Limits, RateLimitMiddleware, by_ip

app = FastAPI()
client_ip = by_ip()  # Behind a proxy, add the setting from docs/guides/proxies.md.
limits = Limits(key=client_ip, store="redis://localhost:6379")

attempts = limits.shared("sliding 5/minute", name="api")


async def count_retry(request: Request, _decision: Decision) -> Response:
    await attempts.acharge(client_ip(request), 1)
    return Response("slow down", status_code=429, headers={"retry-after": "60"})


limit = limits.limit(attempts, name="api", key=client_ip, on_denied=count_retry)
app.add_middleware(RateLimitMiddleware, limit=limit)


@app.get("/search")
async def search() -> str:
    return "results"
