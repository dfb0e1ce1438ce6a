"""The paced clients, with the real libraries and a server on loopback."""

import asyncio
import json
import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import httpx
import httpx2
import pytest
import requests
import trio
from conftest import PATIENCE_S, Redis, eventually, free_port
from interpreter import said
from paced_api import COMPLETION, Api, serve
from swap_table import Table

from ratelimit import Limiter, ManualClock, RateLimited, _ratelimit, shared
from ratelimit.httpx import AsyncPacedTransport, PacedTransport
from ratelimit.requests import PacedAdapter

ROOT = Path(__file__).parents[3]


@pytest.fixture
def api(monkeypatch: pytest.MonkeyPatch) -> Iterator[Api]:
    yield from serve(monkeypatch)


def warnings_in(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [record.ratelimit_warning for record in caplog.records if record.name == "ratelimit"]


Get = Callable[..., Any]


@pytest.fixture(params=["httpx", "httpx2", "httpx-asyncio", "httpx2-trio", "requests"])
def get(request: pytest.FixtureRequest) -> Get:
    """Sends one request with a new paced client."""
    name, _, loop = request.param.partition("-")
    library: Any = {"httpx": httpx, "httpx2": httpx2, "requests": requests}[name]

    def send(limiter: Any, url: str, timeout: Any = 0, **options: Any) -> Any:
        async def send_async() -> Any:
            transport = AsyncPacedTransport(limiter, timeout=timeout, **options)
            async with library.AsyncClient(transport=transport, follow_redirects=True) as client:
                return await client.get(url)

        if loop:
            return asyncio.run(send_async()) if loop == "asyncio" else trio.run(send_async)
        if library is requests:
            with requests.Session() as session:
                session.mount("http://", PacedAdapter(limiter, timeout=timeout, **options))
                return session.get(url)
        with library.Client(transport=PacedTransport(limiter, timeout=timeout, **options)) as client:
            return client.get(url, follow_redirects=True)

    return send


def test_the_pauses_are_those_of_the_model() -> None:
    def content(data: dict[str, str]) -> bytes:
        return data["text"].encode() if "text" in data else bytes.fromhex(data["hex"])

    cases = json.loads((ROOT / "tests/vectors/pause-01-responses.json").read_text())["cases"]
    assert cases
    for case in cases:
        headers = [(content(name), content(value)) for name, value in case["headers"]]
        pause_ms = _ratelimit._pause_ms(
            case["status"], headers, case["now_ms"], min(case["max_pause_ms"], 31_622_400_000), case["backoff_ms"]
        )
        assert pause_ms == case["expect"]["pause_ms"], case["name"]


def test_each_hop_takes_a_permit_and_a_denied_request_is_not_sent(get: Get, api: Api) -> None:
    limiter = Limiter("sliding 2/day")
    api.replies = [(302, {"location": "/moved"})]
    assert get(limiter, api.url).json() == COMPLETION
    with pytest.raises(RateLimited) as denied:
        get(limiter, api.url, timeout=60)
    assert (denied.value.key, denied.value.decision.timed_out, api.paths) == (api.key, True, ["/", "/moved"])


def test_a_request_waits_for_a_pause_to_end(get: Get, api: Api) -> None:
    limiter = Limiter("100/day")
    limiter.block(api.key, ms=200)
    assert get(limiter, api.url, timeout=None).status_code == 200
    assert not limiter.peek(api.key).blocked


def test_a_429_is_returned_and_blocks_the_key_up_to_the_maximum(get: Get, api: Api) -> None:
    limiter = Limiter("10/day", clock=ManualClock())
    api.replies = [(429, {"Retry-After": "999999", "x-note": "caf\xe9"})] * 3
    options = {"key": lambda request: ("path", str(request.url)[-1]), "cost": lambda request: len(request.method)}
    assert get(limiter, f"{api.url}/a", **options).status_code == 429
    get(limiter, f"{api.url}/b", max_pause_ms=1500, **options)
    get(limiter, f"{api.url}/c", max_pause_ms=0, **options)
    assert [limiter.peek(("path", name)).retry_after_ms for name in "ab"] == [3_600_000, 1500]
    assert (limiter.remaining(("path", "c")), len(api.paths)) == (7, 3)


@pytest.mark.parametrize("is_swap", [False, True])
def test_an_exhausted_quota_pauses_all_who_share_the_store(get: Get, api: Api, redis: Redis, is_swap: bool) -> None:
    api.replies = [(200, {"x-ratelimit-remaining-tokens": "0", "x-ratelimit-reset-tokens": "6m0s"})]
    store = Table().store() if is_swap else redis.url
    one, other = (shared("100/day", name="paced", store=store) for _ in range(2))
    assert get(one, api.url, timeout=PATIENCE_S).status_code == 200
    assert 300_000 < other.peek(api.key).retry_after_ms <= 360_000


def test_the_response_arrives_while_the_store_is_down(get: Get, api: Api) -> None:
    limiter = shared("100/day", name="down", store=f"redis://127.0.0.1:{free_port()}", on_store_error="local")
    api.replies = [(429, {"retry-after": "600"})]
    assert get(limiter, api.url, timeout=PATIENCE_S).json() == COMPLETION
    with pytest.raises(RateLimited):
        get(limiter, api.url, timeout=PATIENCE_S)


def test_the_response_arrives_if_the_store_cannot_block(get: Get, api: Api, caplog: pytest.LogCaptureFixture) -> None:
    api.replies = [(429, {})]
    assert get(shared("100/day", name="own", store=lambda *_: 1), api.url, timeout=PATIENCE_S).status_code == 429
    assert warnings_in(caplog) == ["pause_failed"]


def test_a_cost_of_zero_takes_no_permit_but_its_response_can_pause(get: Get, api: Api) -> None:
    limiter = Limiter("1/day", clock=ManualClock())
    api.replies = [(200, {}), (200, {}), (429, {"retry-after": "5"})]
    assert [get(limiter, api.url, cost=lambda _: 0).status_code for _ in range(3)] == [200, 200, 429]
    assert limiter.peek(api.key).retry_after_ms == 5000
    with pytest.raises(TypeError, match=r"^cost is None"):
        get(limiter, api.url, cost=lambda _: None)


def test_the_backoff_doubles_per_key_until_a_success() -> None:
    def pause_ms(status: int, host: str = "a", **headers: str) -> int:
        replies.append(httpx.Response(status, headers={name.replace("_", "-"): ms for name, ms in headers.items()}))
        client.get(f"http://{host}")
        ms = limiter.peek(f"{host}:80").retry_after_ms or 0
        clock.advance(ms)
        return ms

    clock, replies = ManualClock(), []
    limiter = Limiter("100/day", clock=clock)
    inner = httpx.MockTransport(lambda _: replies.pop())
    client = httpx.Client(transport=PacedTransport(limiter, timeout=0, transport=inner))
    assert [pause_ms(429) for _ in range(8)] == [1000, 2000, 4000, 8000, 16_000, 32_000, 60_000, 60_000]
    assert [pause_ms(429, "b"), pause_ms(500), pause_ms(429), pause_ms(200)] == [1000, 0, 60_000, 0]
    assert [pause_ms(429, retry_after_ms="20"), pause_ms(429), pause_ms(429)] == [20, 1000, 2000]


def test_requests_in_flight_together_double_the_backoff_once() -> None:
    async def deny_all(_: httpx.Request) -> httpx.Response:
        arrived.append(1)
        await eventually(lambda: len(arrived) % 4 == 0)
        return httpx.Response(429)

    async def main() -> None:
        transport = AsyncPacedTransport(limiter, timeout=0, key="api", transport=httpx.MockTransport(deny_all))
        for ms in (1000, 2000, 4000):
            await asyncio.gather(*(httpx.AsyncClient(transport=transport).get("http://a") for _ in range(4)))
            assert limiter.peek("api").retry_after_ms == ms
            clock.advance(ms)

    clock, arrived = ManualClock(), []
    limiter = Limiter("100/day", clock=clock)
    asyncio.run(main())


@pytest.mark.parametrize(("key", "seconds", "count"), [(None, "61", 1), (None, "60", 0), ("own", "61", 0)])
def test_a_long_pause_of_the_default_key_warns_once(
    key: str | None, seconds: str, count: int, caplog: pytest.LogCaptureFixture
) -> None:
    inner = httpx.MockTransport(lambda _: httpx.Response(429, headers={"retry-after": seconds}))
    paced = PacedTransport(Limiter("9/day"), timeout=0, key=key, cost=lambda _: 0, transport=inner)
    for _ in range(2):
        httpx.Client(transport=paced).get("http://a")
    assert len(re.findall("long_pause: .* a:80 for 61000 ms; set key .* max_pause_ms", caplog.text)) == count
    assert warnings_in(caplog) == ["long_pause"] * count


@pytest.mark.parametrize("library", [httpx, httpx2])
def test_a_full_pool_and_retries_of_an_inner_transport_warn(
    library: Any, api: Api, caplog: pytest.LogCaptureFixture
) -> None:
    limiter, inner = Limiter("9/day"), library.HTTPTransport(limits=library.Limits(max_connections=1))
    with library.Client(transport=PacedTransport(limiter, timeout=0, transport=inner)) as client:
        client.get(api.url)
        with client.stream("GET", api.url):
            assert not warnings_in(caplog)
            with pytest.raises(library.PoolTimeout):
                client.get(api.url, timeout=library.Timeout(None, pool=0))
    PacedTransport(limiter, timeout=0, transport=library.HTTPTransport(retries=2))
    own_retry = type("OwnRetry", (requests.adapters.Retry,), {})
    for options in ({}, {"max_retries": 3}, {"max_retries": own_retry(4)}, {"pool_block": True}):
        PacedAdapter(limiter, timeout=0, adapter=requests.adapters.HTTPAdapter(**options))
    found = re.findall(r"unpaced: \w+ has (\S+),", caplog.text)
    assert found == ["max_connections=1", "retries=2", "max_retries=4", "pool_block=True"]


def test_a_batch_takes_no_permit_until_its_tasks_have_prepared_their_requests() -> None:
    async def call(client: httpx.AsyncClient) -> None:
        remaining.append(limiter.remaining("a:80"))
        await client.get("http://a")

    async def main() -> None:
        inner = httpx.MockTransport(lambda _: httpx.Response(200))
        client = httpx.AsyncClient(transport=AsyncPacedTransport(limiter, timeout=0, transport=inner))
        await asyncio.gather(*(call(client) for _ in range(3)))

    limiter, remaining = Limiter("sliding 5/day"), []
    asyncio.run(main())
    assert (remaining, limiter.remaining("a:80")) == ([5, 5, 5], 2)


def test_a_transport_and_its_subclass_are_instances_of_both_libraries() -> None:
    class Own(PacedTransport):
        def close(self) -> None:
            super().close()

    limiter = Limiter("5/day")
    for library in (httpx, httpx2):
        assert isinstance(Own(limiter, timeout=0), library.BaseTransport)
        assert isinstance(AsyncPacedTransport(limiter, timeout=0), library.AsyncBaseTransport)
        assert not isinstance(Own(limiter, timeout=0), library.AsyncBaseTransport)
        library.Client(transport=Own(limiter, timeout=0)).close()


def test_the_default_key_is_host_and_port() -> None:
    limiter, inner = Limiter("1/day"), httpx.MockTransport(lambda _: httpx.Response(200))
    keys = {"https://ada:pw@API.example/a": "api.example:443", "http://[::1]/": "[::1]:80"}
    with httpx.Client(transport=PacedTransport(limiter, timeout=0, transport=inner)) as client:
        for url, key in keys.items():
            client.get(url)
            assert limiter.remaining(key) == 0


@pytest.mark.parametrize("create", [PacedTransport, AsyncPacedTransport, PacedAdapter])
def test_wrong_options_fail_at_once(create: Any) -> None:
    inner = "adapter" if create is PacedAdapter else "transport"
    other_kind = httpx.AsyncBaseTransport() if create is PacedTransport else httpx.BaseTransport()
    wrong = [("limiter", "5/s"), ("timeout", -1), ("timeout", "5"), ("key", 1.5), ("cost", 0), ("cost", None)]
    for name, value in [*wrong, ("max_pause_ms", -1), ("max_pause_ms", 1.5), (inner, other_kind)]:
        with pytest.raises((TypeError, ValueError), match=f"^{name} is "):
            create(**{"limiter": Limiter("5/s"), "timeout": 1, name: value})


def test_a_missing_library_is_named_with_its_extra() -> None:
    program = """
import sys
sys.modules.update(httpx=None, httpx2=None, requests=None)
for name in ("httpx", "requests"):
    try:
        __import__(f"ratelimit.{name}")
    except ImportError as error:
        print(error)
del sys.modules["httpx2"]
import ratelimit.httpx
"""
    assert re.findall(r'pip install "ratelimit-rs\[(\w+)]"', said(program)) == ["httpx", "requests"]


@pytest.mark.parametrize(
    "setup", ["sys.modules['httpx2'] = None", "open('httpx.py', 'w').write('from httpx2 import *')"]
)
def test_one_library_is_enough_under_either_name(setup: str, api: Api, tmp_path: Path) -> None:
    program = f"""
import os, sys
os.chdir({str(tmp_path)!r})
{setup}
import httpx, ratelimit.httpx
transport = ratelimit.httpx.PacedTransport(ratelimit.Limiter("1/day"), timeout=0)
print(isinstance(transport, httpx.BaseTransport), httpx.Client(transport=transport).get({api.url!r}).status_code)
"""
    assert said(program).split() == ["True", "200"]


class Body(httpx.SyncByteStream, httpx.AsyncByteStream):
    """A body that cannot be read."""


def test_bodies_stay_unread_and_closing_reaches_the_inner_transport() -> None:
    events = []

    class Inner(httpx.BaseTransport, httpx.AsyncBaseTransport, requests.adapters.BaseAdapter):
        def handle_request(self, request: httpx.Request) -> httpx.Response:
            events.extend(request.stream)
            return httpx.Response(429, stream=Body())

        def close(self) -> None:
            events.append("closed")

        async def aclose(self) -> None:
            self.close()

    async def close_async() -> None:
        async with httpx.AsyncClient(transport=AsyncPacedTransport(limiter, timeout=0, transport=Inner())):
            pass
        await httpx.AsyncClient(transport=AsyncPacedTransport(limiter, timeout=0, transport=Inner())).aclose()

    limiter = Limiter("5/day")
    with (
        httpx.Client(transport=PacedTransport(limiter, timeout=0, transport=Inner())) as client,
        client.stream("POST", "http://api.example", content=iter([b"upload"])) as response,
    ):
        assert response.status_code == 429
    httpx.Client(transport=PacedTransport(limiter, timeout=0, transport=Inner())).close()
    asyncio.run(close_async())
    PacedAdapter(limiter, timeout=0, adapter=Inner()).close()
    assert events == [b"upload", *["closed"] * 5]


def test_the_second_request_of_digest_authentication_is_paced(api: Api) -> None:
    limiter = Limiter("sliding 5/day")
    api.replies = [(401, {"www-authenticate": 'Digest realm="a", nonce="b"'})]
    with requests.Session() as session:
        session.mount("http://", PacedAdapter(limiter, timeout=0))
        assert session.get(api.url, auth=requests.auth.HTTPDigestAuth("ada", "pw")).ok
    assert limiter.remaining(api.key) == 3


def test_a_task_that_is_cancelled_while_it_waits_takes_and_sends_nothing(api: Api) -> None:
    async def main() -> None:
        transport = AsyncPacedTransport(limiter, timeout=None, cost=lambda request: started.append(request) or 1)
        async with httpx.AsyncClient(transport=transport) as client:
            task = asyncio.create_task(client.get(api.url))
            await eventually(lambda: bool(started))
            task.cancel()
            await asyncio.wait([task])
        assert task.cancelled()

    limiter, started = Limiter("sliding 1/day"), []
    decision = limiter.check(api.key)
    asyncio.run(main())
    limiter.refund(api.key, decision)
    assert (limiter.remaining(api.key), api.paths) == (1, [])


@pytest.mark.parametrize("is_cancelled", [False, True])
def test_a_store_that_hangs_in_the_block_loses_no_response(own_redis: Redis, is_cancelled: bool) -> None:
    async def main() -> None:
        def reply(_: httpx.Request) -> httpx.Response:
            stack.enter_context(own_redis.stopped())
            if is_cancelled:
                asyncio.get_running_loop().call_soon(task.cancel)
            return response

        deadline = {} if is_cancelled else {"deadline_ms": 200}
        limiter = shared("100/day", name="hangs", store=own_redis.url, on_store_error="local", **deadline)
        await limiter.aready(PATIENCE_S)
        transport = AsyncPacedTransport(limiter, timeout=PATIENCE_S, transport=httpx.MockTransport(reply))
        task = asyncio.create_task(transport.handle_async_request(httpx.Request("GET", "http://api.example")))
        await asyncio.wait([task])
        assert (task.cancelled(), response.is_closed) == (is_cancelled, is_cancelled)
        assert is_cancelled or task.result() is response

    response = httpx.Response(429, stream=Body())
    with ExitStack() as stack:
        asyncio.run(main())
