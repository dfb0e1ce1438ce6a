"""The list of each route's limits, a limit's name, and several functions as `skip`."""

import flask
from ratelimit.testing import route_limits
from ratelimit.web import RateLimit

app = flask.Flask("app", static_folder=None)
site = RateLimit("0/day", name="site", skip=[lambda: False, lambda: True])
site.init_app(app)
app.add_url_rule("/", "home", lambda: "")

routes: dict[str, list[RateLimit]] = route_limits(app=app)
name: str = site.name
assert routes == {"GET /": [site]} and name == "site"
assert app.test_client().get("/").status_code == 200
assert "site" in app.test_cli_runner().invoke(args=["limits"]).output
