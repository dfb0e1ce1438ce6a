"""With a limit that never binds, the server and the caller see the same with a paced client as with a plain one."""

import asyncio
import io
import os
import random
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack
from typing import Any

import httpx
import httpx2
import pytest
import requests
from conftest import PATIENCE_S, free_port
from paced_api import Api, serve

from ratelimit import Limiter
from ratelimit.httpx import AsyncPacedTransport, PacedTransport
from ratelimit.requests import PacedAdapter

SEED = int(os.environ.get("RATELIMIT_SEED") or 0)

Send = Callable[..., Any]
Open = Callable[[bool], Send]


@pytest.fixture
def api(monkeypatch: pytest.MonkeyPatch) -> Iterator[Api]:
    yield from serve(monkeypatch)


async def as_async(chunks: Iterator[bytes]) -> AsyncIterator[bytes]:
    for chunk in chunks:
        yield chunk


@pytest.fixture(params=["httpx", "httpx2", "httpx-asyncio", "httpx2-asyncio", "requests"])
def open_client(request: pytest.FixtureRequest) -> Iterator[Open]:
    """Opens a plain or a paced client, as a function that sends a request."""
    name, _, is_async = request.param.partition("-")
    library: Any = {"httpx": httpx, "httpx2": httpx2, "requests": requests}[name]
    limiter = Limiter("1000000/second")
    options: Any = {"timeout": 0, "max_pause_ms": 0, "cost": lambda request: len(request.method) - 3}

    def open_sync(is_paced: bool) -> Send:
        transport = PacedTransport(limiter, **options) if is_paced else None
        return stack.enter_context(library.Client(transport=transport, follow_redirects=True)).request

    def open_async(is_paced: bool) -> Send:
        def send(method: str, url: str, content: Any = None, **more: Any) -> Any:
            content = as_async(content) if isinstance(content, Iterator) else content
            return loop.run_until_complete(client.request(method, url, content=content, **more))

        transport = AsyncPacedTransport(limiter, **options) if is_paced else None
        client, loop = library.AsyncClient(transport=transport, follow_redirects=True), asyncio.new_event_loop()
        stack.callback(loop.close)
        stack.callback(lambda: loop.run_until_complete(loop.shutdown_asyncgens()))
        stack.callback(lambda: loop.run_until_complete(client.aclose()))
        return send

    def open_session(is_paced: bool) -> Send:
        session = stack.enter_context(requests.Session())
        if is_paced:
            session.mount("http://", PacedAdapter(limiter, **options))
        return lambda method, url, content=None, **more: session.request(method, url, **{"data": content, **more})

    with ExitStack() as stack:
        yield open_session if library is requests else open_async if is_async else open_sync


def generate(seed: int, api: Api, closed: str) -> dict[str, Any]:
    """Returns the arguments of a request, and queues the server's replies."""
    choose = random.Random(seed).choice
    redirect = (choose([301, 303, 307]), {"location": "/moved", "set-cookie": f"seed={seed}"})
    denial = (choose([429, 503]), {"retry-after": "600", "x-note": "caf\xe9"})
    api.replies = choose([[], [], [denial], [redirect], [redirect, denial], [(0, {})], [(404, {})]])
    bodies = [{}, {"content": b"\0\xff"}, {"content": iter([b"one", b"two"])}, {"json": {"a": "\xe9"}}]
    bodies += [{"data": {"a": "b c"}}, {"files": {"f": io.BytesIO(b"file")}}]
    hosts = [api.url] * 8 + [f"http://ada:pw@{api.key}", closed, "http://127.0.0.1:x", "ftp://127.0.0.1", ""]
    return {
        "method": choose(["GET", "POST", "PUT", "DELETE"]),
        "url": choose(hosts) + choose(["", "/a b/\xe9", "/a/../b?c=%2f#d"]),
        "params": choose([None, {"q": [1, "&"]}]),
        "headers": {"content-type": "multipart/form-data; boundary=b", **choose([{}, {"X-Mixed": "1", "Host": "h"}])},
        **choose(bodies),
    }


def observe(send: Send, api: Api, **arguments: Any) -> Any:
    """Returns what the caller and the server saw."""
    api.received = []
    try:
        response = send(**arguments)
        result = [response.status_code, dict(response.headers), response.content, response.url, len(response.history)]
    except Exception as error:
        result = [type(error)]
    return result, api.received


@pytest.mark.slow
def test_generated_requests(open_client: Open, api: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("urllib3.filepost.choose_boundary", lambda: "b")
    clients, closed = [open_client(False), open_client(True)], f"http://127.0.0.1:{free_port()}"
    outcomes = set()
    for seed in range(SEED, SEED + 60):
        plain, paced = (observe(send, api, **generate(seed, api, closed)) for send in clients)
        assert paced == plain, f"RATELIMIT_SEED={seed}"
        outcomes.add(plain[0][0])
    # Other seeds may miss the rare outcomes.
    assert len(outcomes) >= (3 if SEED else 7)


def test_the_proxies_of_the_environment(open_client: Open, api: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    # Loading certificates for each client would take most of the time.
    monkeypatch.setattr("ssl.SSLContext.load_verify_locations", lambda *_, **__: None)
    # The server is also the proxy. A request that comes through the proxy has an absolute path.
    monkeypatch.setenv("http_proxy", api.url)
    url = f"http://localhost:{api.server_port}"
    for rule in ["", "localhost", "http://localhost", "a.example,*", "all://localhost", ".localhost", "localhost:1"]:
        monkeypatch.setenv("no_proxy", rule)
        clients = [open_client(False), open_client(True)]
        monkeypatch.setenv("no_proxy", "" if rule else "localhost")
        plain, paced = (observe(send, api, method="POST", url=url) for send in clients)
        assert paced == plain, rule
    assert len(set(api.paths)) == 2


@pytest.mark.parametrize("library", [httpx, httpx2])
@pytest.mark.parametrize("helper", ["", ".get_environment_proxies", ".URLPattern", ".URLPattern.matches"])
def test_proxies_apply_without_a_private_helper(
    library: Any, helper: str, api: Api, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.delattr(f"{library.__name__}._utils{helper}")
    monkeypatch.delenv("no_proxy")
    url = f"http://localhost:{api.server_port}/"
    for environment, path in [
        ({}, "/"),
        ({"https_proxy": api.url}, "/"),
        ({"http_proxy": api.url}, url),
        ({"all_proxy": api.url.removeprefix("http://")}, url),
        ({"http_proxy": api.url, "no_proxy": "a.example,localhost:1"}, url),
        ({"http_proxy": api.url, "no_proxy": "a.example,localhost"}, "/"),
    ]:
        with monkeypatch.context() as patch:
            for name, value in environment.items():
                patch.setenv(name, value)
            transport = PacedTransport(Limiter("5/day"), timeout=0)
        caplog.clear()
        with library.Client(transport=transport) as client:
            assert (client.get(url).status_code, api.paths[-1]) == (200, path), environment
        assert ("no_proxy: " in caplog.text) == ("no_proxy" in environment)


@pytest.mark.parametrize("library", [httpx, httpx2])
@pytest.mark.slow
def test_no_request_queues_for_a_connection(library: Any, api: Api) -> None:
    async def main() -> list[Any]:
        transport = AsyncPacedTransport(Limiter("1000/day"), timeout=0)
        async with library.AsyncClient(transport=transport, timeout=None) as client:
            return await asyncio.gather(*(client.get(api.url) for _ in range(101)), return_exceptions=True)

    api.together = threading.Barrier(101, timeout=PATIENCE_S)
    assert {getattr(response, "status_code", None) for response in asyncio.run(main())} == {200}
