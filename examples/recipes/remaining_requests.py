"""Shows a client how many requests it has left. Its first request to /quota gets `{"remaining": 4}`.

`decisions(request)` returns one decision for each limit that checked the request, outermost first. In Flask, pass
the `request` global.

The handler leaves out a limit that has failed open, whose `remaining` is a meaningless 0. The result is `null` if no
limit has counted the request. That includes exempt and skipped requests, and tests that disable limits.

Start Redis, and run `uvicorn remaining_requests:app`.
"""

from fastapi import FastAPI, Request

from ratelimit.web import Limits, RateLimitMiddleware, by_ip, decisions

app = FastAPI()
client_ip = by_ip()  # Behind a proxy, add the setting from docs/guides/proxies.md.
limits = Limits(key=client_ip, store="redis://localhost:6379")

limit = limits.limit("sliding 5/minute", name="api")
app.add_middleware(RateLimitMiddleware, limit=limit)


@app.get("/quota")
async def quota(request: Request) -> dict[str, int | None]:
    counted = [each for each in decisions(request) if each.decided_by != "nobody"]
    return {"remaining": min((each.remaining for each in counted), default=None)}
