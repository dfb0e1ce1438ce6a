"""A Werkzeug `LocalProxy` as `key`, for a function or for the key itself."""

from collections.abc import Callable
from typing import cast

import flask
from ratelimit import Limiter
from ratelimit.web import RateLimit, by
from werkzeug.local import LocalProxy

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
