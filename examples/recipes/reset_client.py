"""Allows three attempts at a confirmation code an hour, and resets the user's counter after the right code.

Reset in a handler only if the key identifies exactly the authenticated account. This limit counts no wrong tokens,
so also limit each address before authentication, as "Who is limited" in docs/guides/recipes.md shows.

`reset(request)` works only on a route that has the limit. From an admin page or a background job, and in Rust, Go
and Java, reset the key on the limiter: `codes.reset(42)`. In async Python, await `areset`. If a Python limit was
given a policy string, its limiter is the attribute `limiter`.

Without a store, that reaches only the calling process. With one, it works from any process that creates the limiter
with the same policy, `name` and store. Other processes can repeat a cached denial for up to a second.

Pass the key exactly as the limit computes it: your function's result, an IPv4 address, an IPv6 network such as
`"2001:db8:1:2::/64"`, or a tuple of several parts. With `per_route` it is `(route, key)`, and that option's
docstring has each framework's route names.

Start Redis, and run `uvicorn reset_client:app`.
"""

from fastapi import FastAPI, Request

from ratelimit.web import Limits, RateLimitMiddleware, by_ip

app = FastAPI()
client_ip = by_ip()  # Behind a proxy, add the setting from docs/guides/proxies.md.
limits = Limits(key=client_ip, store="redis://localhost:6379")


def user_id(request: Request) -> int | None:  # Stands in for your authentication.
    return 42 if request.headers.get("x-token") == "ada-secret" else None


codes = limits.shared("sliding 3/hour", name="codes")
attempts = limits.limit(codes, name="codes", key=user_id, on_missing_key="deny")
app.add_middleware(RateLimitMiddleware)


@app.post("/verify/{code}", dependencies=[attempts.fastapi()])
async def verify(request: Request, code: str) -> str:
    if code != "314159":
        return "wrong"
    attempts.reset(request)
    return "verified"
