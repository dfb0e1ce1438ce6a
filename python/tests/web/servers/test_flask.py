"""Flask on gunicorn with four workers, made before them and in each, asked over sockets."""

from collections import defaultdict
from collections.abc import Iterator

import pytest
from serving import Server, serve

COMMAND = ["gunicorn", "--workers", "4", "--bind", "127.0.0.1:PORT", "flask_service:app"]


@pytest.fixture(scope="module", params=["in each worker", "before the fork"])
def server(request: pytest.FixtureRequest) -> Iterator[Server]:
    options = ["--preload"] if request.param == "before the fork" else []
    with serve([*COMMAND, *options]) as running:
        yield running


def test_each_worker_counts_exactly_and_the_split_is_reported(server: Server) -> None:
    left = defaultdict(list)
    answers = [server.ask("/worker", x_client="counted") for _ in range(100)]
    for answer in answers:
        if answer.status == 200:
            left[answer.body].append(int(answer.headers["ratelimit"].split(";")[1].removeprefix("a=")))
    assert {answer.status for answer in answers} == {200, 429}
    assert all(counts == list(range(19, 19 - len(counts), -1)) for counts in left.values())
    server.wait_for("split_over_workers: this server has 4 worker processes")


def statuses(server: Server, path: str, times: int, client: str) -> list[int]:
    return [server.ask(path, x_client=client).status for _ in range(times)]


def test_limits_on_a_view_and_on_a_blueprint_hold_in_each_worker(server: Server) -> None:
    # Each worker allows as many, so a client gets at most four times the limit.
    for path, most in (("/twice", 8), ("/group/one", 4), ("/async", 4)):
        got = statuses(server, path, 18, f"many{path}")
        assert 1 <= got.count(200) <= most
        assert set(got) == {200, 429}


def test_responses_have_the_fields_of_all_limits(server: Server) -> None:
    answer = server.ask("/twice", x_client="fields")
    assert (answer.status, answer.body, answer.headers["x-own"]) == (200, b"hello", "yes")
    assert answer.headers["ratelimit-policy"] == '"site";q=20;w=86400, "twice";q=2;w=86400'
    assert answer.headers["ratelimit"].startswith('"site";a=19;w=')
    for path, status in (("/missing", 404), ("/broken", 500), ("/stream", 200)):
        answer = server.ask(path, x_client=path)
        assert (answer.status, '"site";a=19;w=' in answer.headers["ratelimit"]) == (status, True)
    assert answer.body == b"0123456789"


def test_a_refusal_that_a_view_raises_is_429(server: Server) -> None:
    got = [server.ask("/decorated") for _ in range(18)]
    refused = [answer for answer in got if answer.status != 200]
    assert refused
    assert {(answer.status, answer.headers["content-type"]) for answer in refused} == {
        (429, "application/problem+json")
    }
    assert all(int(answer.headers["retry-after"]) > 0 for answer in refused)
