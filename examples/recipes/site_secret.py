"""Exempts your site's server from the API's limit by a secret header, for server-side rendering.

Use this if the server's address is not its own, as on a serverless platform or on the same host as your proxy. Give
both sides a random `SITE_SECRET`, and have the site send it in `X-Site-Secret`. It must never reach a browser.

The limit `api` replaces your limit on the whole application. Delete that one, or it still limits your site's
requests. Limit each visitor at the site instead.

Start Redis, and run `uvicorn site_secret:app`.
"""

import hmac
import os

from fastapi import FastAPI, Request

from ratelimit.web import Limits, RateLimitMiddleware, by_ip

app = FastAPI()
client_ip = by_ip()  # Behind a proxy, add the setting from docs/guides/proxies.md.
limits = Limits(key=client_ip, store="redis://localhost:6379")

SITE_SECRET = os.environ.get("SITE_SECRET", "")
# An empty secret would match every request without the header.
if not SITE_SECRET:
    raise RuntimeError("SITE_SECRET is not set")


def is_own_site(request: Request) -> bool:
    sent = request.headers.get("x-site-secret", "")
    # Compare bytes, because compare_digest raises for a non-ASCII string.
    return hmac.compare_digest(sent.encode(), SITE_SECRET.encode())


limit = limits.limit("sliding 20/minute", name="api", skip=is_own_site)
app.add_middleware(RateLimitMiddleware, limit=limit)


@app.get("/search")
async def search() -> str:
    return "results"
