"""Django on its own server and on an ASGI server, asked over sockets."""

from collections.abc import Iterator

import pytest
from serving import Server, serve

SERVERS = {
    "django": ["django", "runserver", "--noreload", "127.0.0.1:PORT"],
    "uvicorn": ["uvicorn", "--port", "PORT", "--factory", "django.core.asgi:get_asgi_application"],
}


@pytest.fixture(scope="module", params=SERVERS)
def server(request: pytest.FixtureRequest) -> Iterator[Server]:
    with serve(SERVERS[request.param], DJANGO_SETTINGS_MODULE="django_settings") as running:
        yield running


def test_a_failure_that_a_view_raises_is_not_refunded(server: Server) -> None:
    right = [server.ask("/login?password=right", x_client="ada").status for _ in range(5)]
    wrong = [server.ask("/login?password=wrong", x_client="ada").status for _ in range(4)]
    assert (right, wrong) == ([200] * 5, [403, 403, 403, 429])


def test_a_refusal_that_a_view_raises_is_429(server: Server) -> None:
    assert server.ask("/decorated").status == 200
    refused = server.ask("/decorated")
    assert (refused.status, refused.headers["content-type"]) == (429, "application/problem+json")
    assert int(refused.headers["retry-after"]) > 0


def test_a_stream_and_a_missing_page_have_the_fields(server: Server) -> None:
    stream, missing = server.ask("/stream", x_client="stream"), server.ask("/missing", x_client="missing")
    assert (stream.status, stream.body, missing.status) == (200, b"0123456789", 404)
    for answer in (stream, missing):
        assert answer.headers["ratelimit"].startswith('"site";a=999;w=')


def test_a_view_is_exempt_from_the_first_request_on() -> None:
    with serve(SERVERS["uvicorn"], DJANGO_SETTINGS_MODULE="django_settings") as fresh:
        # It has answered /ready, which has no key.
        assert "missing_key" not in fresh.written()
