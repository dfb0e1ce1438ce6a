"""FastAPI on real ASGI servers, asked over sockets."""

import socket
from collections import Counter
from collections.abc import Iterator

import pytest
from serving import HERE, Server, serve, until
from websockets.exceptions import InvalidStatus
from websockets.sync.client import connect

SERVERS = {
    "uvicorn": ["uvicorn", "--port", "PORT", "service:app"],
    "hypercorn": ["hypercorn", "--bind", "127.0.0.1:PORT", "service:app"],
}


@pytest.fixture(scope="module", params=SERVERS)
def server(request: pytest.FixtureRequest) -> Iterator[Server]:
    with serve(SERVERS[request.param]) as running:
        yield running


def test_every_response_has_the_fields_of_all_limits(server: Server) -> None:
    answer = server.ask("/twice", x_client="fields")
    assert (answer.status, answer.body, answer.headers["x-own"]) == (200, b"hello", "yes")
    assert answer.headers["ratelimit-policy"] == '"site";q=100000;w=86400, "twice";q=2;w=86400'
    site, twice = answer.headers["ratelimit"].split(", ")
    assert site.startswith('"site";a=99')
    assert twice.startswith('"twice";a=1;w=')


def test_thousands_of_requests_at_once_are_counted_exactly(server: Server) -> None:
    assert Counter(server.ask_often("/exact", times=200)) == {200: 1000, 429: 1000}


def test_a_refusal_to_head_has_a_length_and_no_body(server: Server) -> None:
    answers = [server.ask("/twice", "HEAD", x_client="head") for _ in range(3)]
    whole = server.ask("/twice", x_client="head")
    assert [(answer.status, answer.body) for answer in answers] == [(200, b""), (200, b""), (429, b"")]
    assert answers[2].headers["content-length"] == str(len(whole.body))


@pytest.mark.parametrize(("path", "headers", "status"), [
    ("/later?number=1", {}, 401),
    ("/later?number=0", {"x_token": "t"}, 404),
    ("/later?number=one", {"x_token": "t"}, 422),
    ("/missing", {}, 404),
])  # fmt: skip
def test_the_fields_are_there_when_a_route_raises(
    server: Server, path: str, headers: dict[str, str], status: int
) -> None:
    answer = server.ask(path, **headers)
    assert answer.status == status
    assert ('"later";a=' in answer.headers["ratelimit"]) == path.startswith("/later")


def test_a_stream_and_a_file_come_whole(server: Server) -> None:
    stream, file = server.ask("/stream"), server.ask("/file")
    assert (stream.body, stream.headers["content-length"]) == (b"0123456789", "10")
    assert file.body == (HERE / "service.py").read_bytes()
    assert "ratelimit" in stream.headers
    assert "ratelimit" in file.headers


def test_an_async_key_is_awaited_and_without_a_key_nothing_is_limited(server: Server) -> None:
    assert [server.ask("/session", x_session="s").status for _ in range(2)] == [200, 429]
    assert [server.ask("/session").status for _ in range(2)] == [200, 200]


def test_errors_of_the_application_stay_its_own(server: Server) -> None:
    assert server.ask("/broken").status == 500
    assert server.ask("/broken-key").status == 500
    server.wait_for("LookupError: the handler's own error")
    server.wait_for("LookupError: the application's own error")


def test_a_refusal_that_a_handler_raises_is_429(server: Server) -> None:
    for path in ("/decorated", "/older"):
        assert server.ask(path).status == 200
        refused = server.ask(path)
        assert (refused.status, refused.headers["content-type"]) == (429, "application/problem+json")
        assert int(refused.headers["retry-after"]) > 0


def test_a_skipped_request_has_no_fields_and_lifespan_passes(server: Server) -> None:
    answer = server.ask("/free")
    assert answer.body == b'["yes"]'
    assert "ratelimit" not in answer.headers


def test_a_websocket_counts_once_and_is_refused_with_429(server: Server) -> None:
    for _ in range(2):
        with connect(f"ws://127.0.0.1:{server.port}/socket", additional_headers={"x-client": "ws"}) as opened:
            assert opened.recv() == "hello"
            assert opened.response is not None
            assert '"twice";a=' in opened.response.headers["ratelimit"]
    with pytest.raises(InvalidStatus) as refused:
        connect(f"ws://127.0.0.1:{server.port}/socket", additional_headers={"x-client": "ws"})
    assert refused.value.response.status_code == 429
    assert int(refused.value.response.headers["retry-after"]) > 0


def test_a_client_that_goes_away_ends_its_stream(server: Server) -> None:
    before = server.ask("/disconnected").body
    with socket.create_connection(("127.0.0.1", server.port)) as client:
        client.sendall(b"GET /endless HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert b"ratelimit: " in client.recv(1000).lower()
    until(lambda: server.ask("/disconnected").body != before)
