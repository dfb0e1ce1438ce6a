"""A program written for the middleware's `settle` and `overridable` as released. Released lines stay as they are."""

import flask
from flask.views import MethodView
from ratelimit import Limiter
from ratelimit.web import RateLimit, by
from typing_extensions import assert_type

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
print("the released program that settles runs")
