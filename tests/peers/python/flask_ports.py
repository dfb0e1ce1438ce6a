"""The guide's example for Flask-Limiter, with further limits that are ported by its tables."""

from functools import partial

from flask import Blueprint, g, request
from porting import GUIDE, LONG, SHORT, Port, identify, run_example
from traffic import call_wsgi

DEFAULT = 'shop.config["RATELIMIT_DEFAULT"] = '


def before(edits=None):
    page = run_example("Flask-Limiter", "py", edits or {"100/minute": LONG})
    return page["shop"], page["limiter"]


def after(edits=None):
    page = run_example("Flask-Limiter", "python", edits or {"100/minute": LONG})
    return page["shop"], page["limits"]


def serve(app, *decorators, blueprint=None):
    """Adds the route, with its decorators from top to bottom."""

    def view():
        return "ok"

    for decorator in reversed(decorators):
        view = decorator(view)
    (blueprint or app).add_url_rule("/port", view_func=view)
    if blueprint:
        app.register_blueprint(blueprint)
    return partial(call_wsgi, app)


def kept_default_before():
    app, limiter = before()
    return serve(app, limiter.limit(SHORT, override_defaults=False))


def kept_default_after():
    app, limits = after()
    return serve(app, limits.limit(f"sliding {SHORT}", name="short", override_defaults=False).flask)


def stacked_before(**options):
    app, limiter = before()
    return serve(app, limiter.limit(LONG, **options), limiter.limit(SHORT))


def stacked_after(**options):
    app, limits = after()
    long = limits.limit(f"sliding {LONG}", name="long", **options)
    return serve(app, long.flask, limits.limit(f"sliding {SHORT}", name="short").flask)


def blueprint_before():
    app, limiter = before()
    blueprint = Blueprint("api", __name__)
    limiter.limit(SHORT, override_defaults=False)(blueprint)
    return serve(app, blueprint=blueprint)


def blueprint_after():
    app, limits = after()
    blueprint = Blueprint("api", __name__)
    limits.limit(f"sliding {SHORT}", name="short", override_defaults=False).init_app(blueprint)
    return serve(app, blueprint=blueprint)


def with_application_limit(rate):
    """Returns the edits that put a long application limit before a short default."""
    return {"100/minute": SHORT, DEFAULT: f'shop.config["RATELIMIT_APPLICATION"] = "{rate}"\n{DEFAULT}'}


def application_before():
    app, _ = before(with_application_limit(LONG))
    return serve(app)


def application_after():
    app, _ = after(with_application_limit(f"sliding {LONG}"))
    return serve(app)


def authenticate():
    g.user = identify(request.headers)


def optional_login_before():
    app, limiter = before({"RATELIMIT_DEFAULT": "RATELIMIT_APPLICATION", "100/minute": LONG})
    app.before_request(authenticate)
    return serve(app, limiter.limit(SHORT, key_func=lambda: g.user))


def optional_login_after(setting, **options):
    app, limits = after({f'{DEFAULT}"sliding 100/minute"': ""})
    replacement = GUIDE.section("Keep counting wrong credentials").row(f"`{setting}`")[1].strip("`")
    exec(replacement, {"shop": app, "limits": limits, "policy": f"sliding {LONG}"})
    app.before_request(authenticate)
    return serve(app, limits.limit(f"sliding {SHORT}", name="user", key=lambda: g.user, **options).flask)


PORTS = [
    Port("a kept default", kept_default_before, kept_default_after),
    Port("stacked decorators", stacked_before, stacked_after),
    Port(
        "deduct_when",
        partial(stacked_before, deduct_when=lambda response: response.status_code == 200),
        partial(stacked_after, refund_if=lambda status: status != 200),
    ),
    Port("a blueprint", blueprint_before, blueprint_after),
    Port("an application limit", application_before, application_after),
    Port(
        "optional login after an application limit",
        optional_login_before,
        partial(optional_login_after, "RATELIMIT_APPLICATION"),
        checks_tokens=True,
    ),
    # The peer checks a kept default only after the login, so its application limit shows what to expect.
    Port(
        "optional login after a kept default",
        optional_login_before,
        partial(optional_login_after, "RATELIMIT_DEFAULT", override_defaults=False),
        checks_tokens=True,
    ),
]
