"""`@limit.flask` limits its view, also above the route decorator."""

from typing import Any

from flask import Blueprint, Flask
from interfaces import passed, warns

from ratelimit import Limiter
from ratelimit.testing import route_limits
from ratelimit.web import RateLimit
from ratelimit.web.flask._order import wrappers_of

THREE = "sliding 3/hour"


def test_limits_above_and_below_the_route_apply_once_and_in_order(caplog: Any) -> None:
    limits = [RateLimit(THREE) for _ in range(3)]

    def create_app() -> Flask:
        app = Flask("app")

        @limits[0].flask
        @limits[1].flask
        @app.get("/")
        @limits[2].flask
        def page() -> str:
            return "page"

        return app

    app = create_app()
    with warns(caplog):
        assert route_limits(app)["GET /"] == limits
        assert passed(app) == 3


def test_a_limit_above_the_route_of_a_module_applies() -> None:
    module = {"app": Flask("app"), "limit": RateLimit(THREE)}
    exec('@limit.flask\n@app.get("/")\ndef page():\n    return "page"', module)
    assert passed(module["app"]) == 3


def test_a_blueprint_has_the_limit_in_each_application(caplog: Any) -> None:
    def blueprint() -> Blueprint:
        area = Blueprint("area", __name__)

        @RateLimit(THREE).flask
        @area.get("/")
        def page() -> str:
            return "page"

        return area

    area = blueprint()
    with warns(caplog):
        for peer in ("192.0.2.1", "192.0.2.2"):
            app = Flask("app")
            app.register_blueprint(area)
            assert passed(app, peer=peer) == 3


def test_a_wrapper_for_another_application_leaves_this_one_alone() -> None:
    internal, public = Flask("internal"), Flask("public")

    @internal.get("/")
    def page() -> str:
        return "page"

    public.add_url_rule("/", "page", RateLimit(THREE).flask(page))
    assert [passed(internal), passed(public)] == [8, 3]


def test_a_local_function_that_each_request_wraps_does_not_grow() -> None:
    app, limiter = Flask("app"), Limiter("999/hour")

    def send() -> str:
        return "sent"

    app.add_url_rule("/", "page", lambda: RateLimit(limiter).flask(send)())
    assert {app.test_client().get("/").status_code for _ in range(50)} == {200}
    assert len(wrappers_of(send)) < 20
