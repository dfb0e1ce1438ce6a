"""HEAD belongs to the GET route of its path. Older versions of FastAPI respond to it with 405."""

import pytest
from fastapi import APIRouter, FastAPI
from interfaces import call, passed

from ratelimit.web import RateLimitMiddleware, exempt


@pytest.mark.parametrize("place", ["included", "mounted"])
def test_head_has_the_exemption_and_the_counter_of_get_unless_it_has_a_route(place):
    app, router = FastAPI(), APIRouter()
    app.add_middleware(RateLimitMiddleware, limit="sliding 3/hour", per_route=True)
    router.get("/health")(exempt(lambda: ""))
    router.post("/report")(exempt(lambda: ""))
    router.get("/report")(lambda: "")
    router.get("/{other}")(exempt(lambda: ""))
    router.head("/own")(lambda: "")
    if place == "included":
        app.include_router(router, prefix="/api")
    else:
        app.mount("/api", router)
    assert 429 not in [call(app, "/api/health", "HEAD").status for _ in range(4)]
    call(app, "/api/report", "HEAD")
    assert passed(app, "/api/report") == 2
    assert call(app, "/api/report", "HEAD").status == 429
    assert passed(app, "/api/own", "HEAD") == 3
