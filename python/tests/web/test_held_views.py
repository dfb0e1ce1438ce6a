"""`@jobs.hold` on a view, whose place ends before a stream has begun."""

import asyncio
import io
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

import flask
import pytest
from django import http
from interfaces import warns
from interpreter import said
from starlette import responses
from werkzeug.exceptions import NotFound

from ratelimit import Concurrency
from ratelimit._concurrency.streams import reported


def chunks() -> Iterator[str]:
    yield "chunk"


async def async_chunks() -> AsyncIterator[str]:
    yield "chunk"


class EventSourceResponse(responses.Response):
    """Like that of sse-starlette."""

    body_iterator = chunks()


STREAMS: dict[str, Callable[[], Any]] = {
    "starlette": lambda: responses.StreamingResponse(async_chunks()),
    "server-sent events": EventSourceResponse,
    "flask": lambda: flask.Response(iter("abc")),
    "flask with a length": lambda: flask.Response(chunks(), headers={"Content-Length": "5"}),
    "generator": chunks,
    "generator with a status": lambda: (chunks(), 200),
    "django": lambda: http.StreamingHttpResponse(chunks()),
}
OTHERS: dict[str, Callable[[], Any]] = {
    "starlette": lambda: responses.JSONResponse({}),
    "starlette file": lambda: responses.FileResponse(__file__),
    "flask": lambda: flask.Response("done"),
    "flask file": lambda: flask.send_file(io.BufferedReader(io.BytesIO(b"done")), "text/plain"),
    "flask error": lambda: flask.make_response(NotFound()),
    "text with a status": lambda: ("done", 200),
    "django": lambda: http.HttpResponse("done"),
    "django file": lambda: http.FileResponse(io.BytesIO(b"done")),
}


@pytest.fixture(autouse=True)
def in_request() -> Iterator[None]:
    reported.clear()
    with flask.Flask(__name__).test_request_context():
        yield


def call_two_views(respond: Callable[[], Any]) -> None:
    jobs = Concurrency(1)

    @jobs.hold("ada")
    def view() -> Any:
        return respond()

    @jobs.hold("ada")
    async def async_view() -> Any:
        return respond()

    async def main() -> None:
        view()
        await async_view()

    asyncio.run(main())


@pytest.mark.parametrize("kind", STREAMS)
def test_a_stream_warns_once_for_each_function(kind: str, caplog: pytest.LogCaptureFixture) -> None:
    with warns(caplog, "stream_not_held", "stream_not_held"):
        call_two_views(STREAMS[kind])
        call_two_views(STREAMS[kind])
    assert "async_view" in caplog.messages[1]
    assert "use the middleware instead: ratelimit.web.RateLimit(jobs" in caplog.messages[1]


@pytest.mark.parametrize("kind", OTHERS)
def test_other_results_do_not_warn(kind: str, caplog: pytest.LogCaptureFixture) -> None:
    with warns(caplog):
        call_two_views(OTHERS[kind])


def test_the_check_imports_no_framework() -> None:
    program = """
        import sys, ratelimit
        ratelimit.Concurrency(1).hold("ada")(lambda: object())()
        print(sorted({"django", "flask", "starlette", "werkzeug"} & set(sys.modules)))
    """
    assert said(program) == "[]\n"
