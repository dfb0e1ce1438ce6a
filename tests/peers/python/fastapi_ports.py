"""The guide's example for slowapi, with further limits that are ported by its tables."""

from functools import partial

from fastapi import Request
from porting import LONG, SHORT, Port, run_example
from ratelimit.web import RateLimitMiddleware
from traffic import call_asgi


def before(*limits, edits=None):
    """Takes the rate and the options of each decorator, from top to bottom."""
    page = run_example("slowapi", "py", {"100/minute": LONG, **(edits or {})})

    async def view(request: Request):
        return "ok"

    for rate, options in reversed(limits):
        view = page["limiter"].limit(rate, **options)(view)
    page["service"].get("/port")(view)
    return partial(call_asgi, page["service"])


def after(*limits, application=None):
    """Takes the policy and the options of each dependency, in their order."""
    page = run_example("slowapi", "python", {"100/minute": LONG})
    service, group = page["service"], page["limits"]
    if application:
        overall = group.limit(application, name="application", per_route=False, overridable=False)
        service.add_middleware(RateLimitMiddleware, limit=overall)

    async def view():
        return "ok"

    service.get("/port", dependencies=[group.limit(policy, **options).fastapi() for policy, options in limits])(view)
    return partial(call_asgi, service)


KEEPS_DEFAULTS = {"override_defaults": False}
REPLACING_SHORT = (f"sliding {SHORT}", {"name": "short", "override_defaults": True})

PORTS = [
    Port(
        "a kept default",
        partial(before, (SHORT, KEEPS_DEFAULTS)),
        partial(after, (f"sliding {SHORT}", {"name": "short"})),
    ),
    Port(
        "decorators with the same options",
        partial(before, (LONG, {}), (SHORT, {})),
        partial(after, (f"sliding {SHORT}; sliding {LONG}", {"name": "both", "override_defaults": True})),
    ),
    Port(
        "decorators with different options",
        partial(before, (LONG, {}), (SHORT, KEEPS_DEFAULTS)),
        partial(
            after,
            (f"sliding {SHORT}", {"name": "short"}),
            (f"sliding {LONG}", {"name": "long", "override_defaults": True}),
        ),
    ),
    Port(
        "an application limit",
        partial(before, (SHORT, {}), edits={"storage_uri=": f'application_limits=["{LONG}"], storage_uri='}),
        partial(after, REPLACING_SHORT, application=f"sliding {LONG}"),
    ),
]
