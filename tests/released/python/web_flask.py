"""The middleware's groups, keys, rollbacks, route lists and settling, in Flask."""

from collections.abc import Callable
from typing import cast

import flask
from django.conf import settings
from flask.views import MethodView
from ratelimit import Limiter, SharedLimiter
from ratelimit.testing import route_limits
from ratelimit.web import Limits, RateLimit, by, by_ip
from ratelimit.web.django import limits as of_django
from typing_extensions import assert_type
from werkzeug.local import LocalProxy


def groups() -> None:
    """Groups of limits, `methods` and `reset`."""
    limits = Limits(key=by_ip(trusted_proxies=1), on_store_error="local")
    login: RateLimit = limits.limit("sliding 1/10m", name="login", methods=["POST"])
    limits.configure(store="memory://", prefix="shop", enabled=False)
    limits.enabled = True
    mails: SharedLimiter = limits.shared("3/hour", name="mail", lockout_ms=1)
    assert mails.name == "shop.mail"

    app, auth = flask.Flask("released"), flask.Blueprint("auth", "auth")

    @auth.post("/")
    def log_in() -> str:
        login.reset(flask.request)
        return "welcome"

    app.config.update(RATELIMIT_STORAGE_URI="memory://", RATELIMIT_ENABLED=True, RATELIMIT_KEY_PREFIX="flask")
    app.config.update(RATELIMIT_DEFAULT="sliding 2/day", RATELIMIT_APPLICATION="9/day")
    app.register_blueprint(auth)
    limits.init_app(app)
    login.init_app(app, blueprint=auth)
    assert [app.test_client().post("/").status_code for _ in range(3)] == [200, 200, 429]

    settings.configure(RATELIMIT_DEFAULTS={"prefix": "django"})
    assert of_django.shared("3/hour", name="mail").name == "django.mail"

    limits.enabled = False
    del limits.enabled
    assert limits.enabled


def local_proxy() -> None:
    """A Werkzeug `LocalProxy` as `key`, for a function or for the key itself."""
    # The annotations of `key` and `by` know only functions.
    key_function = cast(Callable[[], str], LocalProxy(lambda: flask.current_app.config["KEY_FUNCTION"]))
    user = cast(Callable[[], str], LocalProxy(lambda: flask.request.args["user"]))

    by_function, by_user = Limiter("sliding 3/hour"), Limiter("sliding 3/hour")
    app = flask.Flask("app")
    app.config["KEY_FUNCTION"] = lambda: "ada"
    app.add_url_rule("/", "home", lambda: "")
    RateLimit(by_function, key=key_function).init_app(app)
    RateLimit(by_user, key=by(user)).init_app(app)

    assert app.test_client().get("/?user=eve").status_code == 200
    assert (by_function.remaining("ada"), by_user.remaining("eve")) == (2, 2)


def roll_back() -> None:
    """A limit that keeps its permit when a later one denies the request."""
    addresses = Limiter("sliding 3/hour")
    app = flask.Flask("app")
    RateLimit(addresses, roll_back=False).init_app(app)
    RateLimit("0/day", roll_back=True).init_app(app)

    assert app.test_client().get("/").status_code == 429
    assert addresses.remaining("127.0.0.1") == 2


def route_list() -> None:
    """The list of each route's limits, a limit's name, and several functions as `skip`."""
    app = flask.Flask("app", static_folder=None)
    site = RateLimit("0/day", name="site", skip=[lambda: False, lambda: True])
    site.init_app(app)
    app.add_url_rule("/", "home", lambda: "")

    routes: dict[str, list[RateLimit]] = route_limits(app=app)
    name: str = site.name
    assert routes == {"GET /": [site]} and name == "site"
    assert app.test_client().get("/").status_code == 200
    assert "site" in app.test_cli_runner().invoke(args=["limits"]).output


def settling() -> None:
    """The middleware's `settle` and `overridable`."""
    tokens = Limiter("sliding 100/day")
    limit = RateLimit(lambda: tokens, key=[lambda: "ada", by(lambda: 1)], cost=lambda: 10, skip=lambda: False)
    app = assert_type(
        RateLimit("sliding 1/day", name="site", overridable=False).flask(flask.Flask("released")), flask.Flask
    )

    @limit.flask
    class Page(MethodView):
        def get(self) -> str:
            limit.settle(request=flask.request, cost=3)
            return "hello"

    app.add_url_rule("/", view_func=Page.as_view("page"))
    assert [app.test_client().get("/").status_code for _ in range(2)] == [200, 429]
    assert tokens.remaining(("ada", 1)) == 97


if __name__ == "__main__":
    groups()
    local_proxy()
    roll_back()
    route_list()
    settling()
