"""`@limit.flask` limits its view, also above the route decorator."""

from typing import Any

import pytest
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


@pytest.mark.parametrize("register", ["app.errorhandler(404)", "app.before_request", "area.app_errorhandler(404)"])
@pytest.mark.parametrize("is_above", [True, False])
def test_a_limit_above_a_hook_or_an_error_handler_is_reported(register: str, is_above: bool, caplog: Any) -> None:
    module = {"app": Flask("app"), "area": Blueprint("area", __name__), "limit": RateLimit(THREE)}
    decorators = f"@limit.flask\n@{register}" if is_above else f"@{register}\n@limit.flask"
    exec(f'{decorators}\ndef missing(error=None):\n    return "none"\napp.register_blueprint(area)', module)
    with warns(caplog, *["not_attached"] * is_above):
        assert passed(module["app"]) == (8 if is_above else 3)


def test_an_error_handler_that_is_also_a_limited_view_is_not_reported(caplog: Any) -> None:
    app = Flask("app")

    @app.get("/")
    @RateLimit(THREE).flask
    @app.errorhandler(404)
    def page(_: object = None) -> str:
        return "page"

    with warns(caplog):
        assert passed(app) == 3
