"""Slows a client down instead of denying it, as nginx's `limit_req` does with `burst`.

The middleware never queues a request, so the handler waits for a permit. A client's first five searches start at
once, and further ones start a second apart, in FIFO order within each process. A search that cannot start within 10
seconds gets a 429. Keep that timeout below those of your proxy and your clients, because FastAPI still runs a
request whose client has left.

Each waiting request holds a connection, and beyond `max_waiters` the call fails. The limit of 100 stops one client
from filling the queue. In Python, use this recipe only under ASGI, because under WSGI each waiting request would
hold a thread.

Start Redis, and run `uvicorn delayed_requests:app`.
"""

from fastapi import FastAPI, Request

from ratelimit import RateLimited
from ratelimit.web import Limits, RateLimitMiddleware, by_ip

app = FastAPI()
client_ip = by_ip()  # Behind a proxy, add the setting from docs/guides/proxies.md.
limits = Limits(key=client_ip, store="redis://localhost:6379")

pace = limits.shared("bucket 5 + 1/second", name="pace")
limit = limits.limit("sliding 100/minute", name="api")
app.add_middleware(RateLimitMiddleware, limit=limit)


@app.get("/search")
async def search(request: Request) -> str:
    key = client_ip(request)
    decision = await pace.aconsume(key, timeout=10)
    if not decision.allowed:
        raise RateLimited(decision, key)  # The middleware responds with 429.
    return "results"
