"""HEAD belongs to the GET route of its path, in the versions of FastAPI that serve it."""

import pytest
from fastapi import APIRouter, FastAPI
from interfaces import call, passed

from ratelimit.web import RateLimitMiddleware, exempt


@pytest.mark.parametrize("place", ["included", "mounted"])
def test_head_has_the_exemption_and_the_counter_of_get_unless_it_has_a_route(place, monkeypatch):
    monkeypatch.setattr("fastapi.__version__", "0.170.0")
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


def test_head_uses_a_permit_of_get_only_if_the_installed_version_serves_it():
    app = FastAPI()
    app.add_middleware(RateLimitMiddleware, limit="sliding 3/hour", per_route=True)
    app.get("/")(lambda: "")
    assert (call(app, method="HEAD").status, passed(app)) in [(200, 2), (405, 3)]
