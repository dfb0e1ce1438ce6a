"""A soft limit, which gives a client that is over it a cheaper result instead of an error.

The limit is a dry run, so it denies nothing, and the handler reads its decision. A client's fourth request in a
minute gets `"cached"`, with status 200.

Start Redis, and run `uvicorn soft_limit:app`.
"""

from fastapi import FastAPI, Request

from ratelimit.web import Limits, RateLimitMiddleware, by_ip, decisions

app = FastAPI()
client_ip = by_ip()  # Behind a proxy, add the setting from docs/guides/proxies.md.
limits = Limits(key=client_ip, store="redis://localhost:6379")

soft = limits.limit("sliding 3/minute", name="soft", dry_run=True)
app.add_middleware(RateLimitMiddleware)


@app.get("/news", dependencies=[soft.fastapi()])
async def news(request: Request) -> str:
    return "fresh" if all(decisions(request)) else "cached"
