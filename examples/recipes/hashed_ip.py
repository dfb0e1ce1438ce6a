"""Keeps IP addresses, which are personal data, out of the store and its backups by counting under their HMAC.

A client's sixth request in a minute gets a 429, and an IPv6 client still counts as its /64 network. Your other
limits and bans still store plain addresses. So make `hashed_ip` the `key` of your configuration, and use it in place
of `client_ip` in every other key. A ban and the CLI then need a client's digest too. Changing the secret resets all
counters.

This is pseudonymization: whoever has the secret can recover the IPv4 addresses by trying them all. With a plain
hash, anybody could.

Start Redis, and run `uvicorn hashed_ip:app`.
"""

import hmac

from fastapi import FastAPI, Request

from ratelimit.web import Limits, RateLimitMiddleware, by_ip

app = FastAPI()
client_ip = by_ip()  # Behind a proxy, add the setting from docs/guides/proxies.md.
limits = Limits(key=client_ip, store="redis://localhost:6379")

SECRET = b"replace me"  # Load a random secret that all workers share.


def hashed_ip(request: Request) -> str:
    return hmac.new(SECRET, client_ip(request).encode(), "sha256").hexdigest()


limit = limits.limit("sliding 5/minute", name="api", key=hashed_ip)
app.add_middleware(RateLimitMiddleware, limit=limit)


@app.get("/search")
async def search() -> str:
    return "results"
