"""The example programs run as their first lines say."""

from pathlib import Path

from conftest import stay_in_one_window
from serving import serve

EXAMPLES = Path(__file__).parents[4] / "examples"


def test_the_fastapi_service_limits_by_plan() -> None:
    with serve(["uvicorn", "--port", "PORT", "service:app"], "/openapi.json", EXAMPLES / "fastapi") as server:
        stay_in_one_window(60, 5)
        free = [server.ask("/items", x_api_key="key-of-ada", origin="https://shop.example") for _ in range(6)]
        assert [answer.status for answer in free] == [200] * 5 + [429]
        assert free[5].headers["access-control-allow-origin"] == "https://shop.example"
        assert '"free";a=0;w=' in free[5].headers["ratelimit"]
        assert [server.ask("/items", x_api_key="key-of-bob").status for _ in range(6)] == [200] * 6
        assert server.ask("/items", x_api_key="made-up").status == 401
        assert server.ask("/items").status == 401


def test_the_flask_application_limits_the_site() -> None:
    with serve(["flask", "run", "--port", "PORT"], "/", EXAMPLES / "flask") as server:
        answer = server.ask("/")
        assert (answer.status, answer.body) == (200, b"hello")
        assert answer.headers["ratelimit-policy"] == '"address";q=300;w=60'


def test_the_django_project_limits_searches() -> None:
    with serve(["project", "runserver", "--noreload", "PORT"], "/", EXAMPLES / "django") as server:
        answers = [server.ask("/search?text=%3Cb%3E") for _ in range(9)]
        assert (answers[0].status, answers[0].body) == (200, b"nothing found for <b>")
        assert answers[0].headers["content-type"] == "text/plain"
        assert 429 in [answer.status for answer in answers[5:]]
        assert server.ask("/").status == 200
