"""A service whose workers share one limit.

    STORE=redis://localhost:6379 uvicorn worker:app --workers 4

STORE is the URL of a Redis or Valkey server.
"""

import os

from fastapi import FastAPI

from ratelimit import shared
from ratelimit.web import RateLimitMiddleware

LIMIT = 100

app = FastAPI()
site = shared(f"sliding {LIMIT}/hour", name="site", store=os.environ["STORE"])
app.add_middleware(RateLimitMiddleware, limit=site)


@app.get("/")
async def home() -> str:
    """Runs only for requests that the limit allows."""
    return "welcome"
