"""A limit that keeps its permit when a later one denies the request."""

import flask
from ratelimit import Limiter
from ratelimit.web import RateLimit

addresses = Limiter("sliding 3/hour")
app = flask.Flask("app")
RateLimit(addresses, roll_back=False).init_app(app)
RateLimit("0/day", roll_back=True).init_app(app)

assert app.test_client().get("/").status_code == 429
assert addresses.remaining("127.0.0.1") == 2
