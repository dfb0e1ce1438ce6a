"""A FastAPI service with limits by IP address and by the account's plan. For a login, see docs/guides/login.md.

Install this package (see Install in README.md of the project), then:

pip install fastapi uvicorn
uvicorn service:app

curl -i -H 'X-API-Key: key-of-ada' http://127.0.0.1:8000/items
"""

import os
from typing import Annotated, NamedTuple

from fastapi import Depends, FastAPI, Header, HTTPException, Request
from fastapi.middleware.cors import CORSMiddleware

from ratelimit.web import Limits, RateLimitMiddleware, by_ip

client_ip = by_ip()  # Behind a proxy, add the setting from docs/guides/proxies.md.
limits = Limits(key=client_ip, store=os.environ.get("REDIS_URL", "memory://"))


class Account(NamedTuple):
    """A customer and their plan."""

    name: str
    plan: str


ACCOUNTS = {"key-of-ada": Account("ada", "free"), "key-of-bob": Account("bob", "paid")}
PLANS = {"free": limits.limit("5/minute", name="free"), "paid": limits.limit("1000/minute", name="paid")}


async def authenticate(request: Request, x_api_key: Annotated[str, Header()] = "") -> None:
    """Validates the API key, and stores the account on the request for the limit and the route.

    The header needs its default. FastAPI would skip this function if a required one were missing, but still run the
    limit, which would then fail with a 500.
    """
    if x_api_key not in ACCOUNTS:
        raise HTTPException(401, "unknown API key")
    request.state.account = ACCOUNTS[x_api_key]


by_plan = limits.limit(
    lambda request: PLANS[request.state.account.plan], key=lambda request: request.state.account.name, name="plan"
)

app = FastAPI()
app.add_middleware(RateLimitMiddleware, limit=limits.limit("300/minute", name="address"))
# Added last, so it is outermost and 429 responses get CORS headers too.
app.add_middleware(CORSMiddleware, allow_origins=["https://shop.example"], expose_headers=["RateLimit", "Retry-After"])


@app.get("/items", dependencies=[Depends(authenticate), by_plan.fastapi()])
async def list_items() -> list[str]:
    """Is limited by the customer's plan."""
    return ["apple", "pear"]
