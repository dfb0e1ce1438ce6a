"""Counts by address and user together: a key that is a list gives each combination its own counter.

A user has 20 requests a minute at each of their addresses, and the guests at one address share 20. Keep the
`"guest"`: if a part is missing, the request has no key and no limit.

To bound how many tokens a client can try, also limit each address before authentication. "Limit each user, and
guests by address" in docs/guides/recipes.md shows how.

Start Redis, and run `uvicorn address_and_user:app`.
"""

from fastapi import FastAPI, Request

from ratelimit.web import Limits, RateLimitMiddleware, by_ip

app = FastAPI()
client_ip = by_ip()  # Behind a proxy, add the setting from docs/guides/proxies.md.
limits = Limits(key=client_ip, store="redis://localhost:6379")


def user(request: Request) -> str:  # Stands in for your authentication.
    return "ada" if request.headers.get("x-token") == "ada-secret" else "guest"


limit = limits.limit("sliding 20/minute", name="api", key=[client_ip, user])
app.add_middleware(RateLimitMiddleware, limit=limit)


@app.get("/search")
async def search() -> str:
    return "results"
