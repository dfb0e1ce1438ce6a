"""A Werkzeug `LocalProxy` works as a key, although it has no target at import."""

import flask
import pytest
from interfaces import passed, warns
from werkzeug.local import LocalProxy

from ratelimit.web import Limits, RateLimit, by, by_header, by_ip

TWO = "sliding 2/hour"
KEY = LocalProxy(lambda: flask.current_app.config["KEY"])


@pytest.mark.parametrize("wrap", [lambda key: key, by, lambda key: [key]], ids=["plain", "by", "list"])
def test_the_key_follows_the_current_target(wrap):
    limit = RateLimit(TWO, key=wrap(KEY))
    app = flask.Flask("app")
    app.get("/")(limit.flask(lambda: ""))
    for target in (lambda: "ada", lambda request: request.method, by_ip, by_header("x-key"), "bob"):
        app.config["KEY"] = target
        assert passed(app, lines=[("x-key", b"eve")]) == 2
    app.config["KEY"] = "ada"
    assert passed(app) == 0


def test_a_group_takes_it_for_several_applications(caplog):
    with warns(caplog):
        limits = Limits(key=KEY, prefix="local-proxy")
        inherited, own = limits.limit(TWO, name="inherited"), limits.limit(TWO, name="own", key=KEY)
        for key in (lambda: "ada", lambda: "bob"):
            app = flask.Flask("app")
            app.config.update(KEY=key, RATELIMIT_STORAGE_URI="memory://")
            limits.init_app(app)
            app.get("/")(inherited.flask(own.flask(lambda: "")))
            assert "inherited" in app.test_cli_runner().invoke(args=["limits"]).output
            assert passed(app) == 2
