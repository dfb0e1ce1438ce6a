"""Limits a library's router that has a login among other routes, and refunds only successful logins.

Sign-ups and reset mails succeed with the same status as a login, so one limit that refunds on the whole router would
leave them unlimited. The first limit here counts only the login, and refunds its successes. The second counts all
other paths, and refunds nothing.
"""

from attempts import limits
from fastapi import APIRouter, FastAPI, Request

from ratelimit.web import RateLimitMiddleware

auth_routes = APIRouter()  # Stands in for the library's router.


def is_login(request: Request) -> bool:
    """Ignores the root path. Otherwise uvicorn's `--root-path` would make the first limit skip the login."""
    # Before 1.11.1, Starlette routes /login%0A to /login.
    path: str = request.scope["path"].removesuffix("\n")
    root: str = request.scope.get("root_path", "")
    if path.startswith(root + "/"):
        path = path.removeprefix(root)
    return path == "/auth/login"


failures = limits.limit(
    "sliding 30/10m",
    name="login",
    methods=["POST", "PUT"],
    skip=lambda request: not is_login(request),
    refund_if=range(200, 300),
)
others = limits.limit("sliding 30/10m", name="auth", methods=["POST", "PUT"], skip=is_login)

app = FastAPI()
app.add_middleware(RateLimitMiddleware)
app.include_router(auth_routes, prefix="/auth", dependencies=[failures.fastapi(), others.fastapi()])
