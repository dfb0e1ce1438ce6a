"""The paced transports in the official SDKs of OpenAI and Anthropic, and the recipes of the guide."""

import asyncio
import inspect
import socket
import sys
from collections.abc import Iterator
from typing import Any

import manual
import pytest
from conftest import Redis
from paced_api import Api, serve

from ratelimit import Limiter, RateLimited
from ratelimit.httpx import AsyncPacedTransport, PacedTransport

# The tests import the SDKs themselves: only requirements-all.txt has them, and the import takes seconds.
pytestmark = pytest.mark.slow

GUIDE = manual.page("docs/guides/pacing.md").program("python")


@pytest.fixture
def api(monkeypatch: pytest.MonkeyPatch) -> Iterator[Api]:
    for server in serve(monkeypatch):
        for vendor in ("OPENAI", "ANTHROPIC"):
            monkeypatch.setenv(f"{vendor}_BASE_URL", server.url)
            monkeypatch.setenv(f"{vendor}_API_KEY", "mock")
        yield server


@pytest.fixture
def guide(api: Api, redis: Redis) -> dict[str, Any]:
    names: dict[str, Any] = {"__name__": "guide"}
    exec(GUIDE.replace("redis://localhost:6379", redis.url).replace("500000/day", "9000 + 1/day"), names)
    return names


@pytest.mark.parametrize("sdk", ["OpenAI", "AsyncOpenAI", "Anthropic", "AsyncAnthropic"])
def test_an_sdk_retries_through_the_limiter_and_reports_a_denial_as_the_guide_says(sdk: str, api: Api) -> None:
    import anthropic
    import openai

    async def result(value: Any) -> Any:
        return await value if inspect.isawaitable(value) else value

    async def main() -> None:
        client = getattr(vendor, sdk)(http_client=http_client(transport=transport(limiter, timeout=60)), max_retries=1)
        calls = client.chat.completions if vendor is openai else client.messages
        assert (await result(calls.create(model="mock", messages=[], max_tokens=9))).usage.total_tokens == 500
        with pytest.raises(RateLimited if vendor is openai else anthropic.APIConnectionError) as raised:
            await result(calls.create(model="mock", messages=[], max_tokens=9))
        assert vendor is openai or isinstance(raised.value.__cause__, RateLimited)
        await result(client.close())

    vendor, is_async = openai if "OpenAI" in sdk else anthropic, "Async" in sdk
    http_client = vendor.DefaultAsyncHttpxClient if is_async else vendor.DefaultHttpxClient
    limiter, transport = Limiter("sliding 2/day"), AsyncPacedTransport if is_async else PacedTransport
    api.replies = [(429, {"retry-after-ms": "20"})]
    asyncio.run(main())
    assert (len(api.paths), limiter.stats().denied) == (2, 1 if vendor is openai else 2)


@pytest.mark.parametrize("sets_proxy", [False, True])
def test_an_sdk_works_with_the_inner_transport_of_httpx2_which_needs_its_own_proxy(
    sets_proxy: bool, api: Api, monkeypatch: pytest.MonkeyPatch
) -> None:
    import anthropic
    import httpx2
    import openai

    # The server is also the proxy. A request that comes through the proxy has an absolute path.
    monkeypatch.delenv("no_proxy")
    monkeypatch.setenv("http_proxy", api.url)
    for vendor, sdk in [(openai, openai.OpenAI), (anthropic, anthropic.Anthropic)]:
        inner = httpx2.HTTPTransport(proxy=api.url if sets_proxy else None, limits=httpx2.Limits(max_connections=None))
        transport = PacedTransport(Limiter("sliding 1/day"), timeout=0, transport=inner)
        with sdk(http_client=vendor.DefaultHttpxClient(transport=transport)) as client:
            client.models.retrieve("mock")
    assert [path.startswith(api.url) for path in api.paths] == [sets_proxy] * 2


@pytest.mark.skipif(sys.platform != "linux", reason="the names of the options differ")
def test_a_paced_connection_has_the_keepalive_of_anthropics_own(api: Api) -> None:
    import anthropic

    def keepalive(**options: Any) -> list[int]:
        with anthropic.DefaultHttpxClient(**options) as client, client.stream("GET", api.url) as response:
            read = response.extensions["network_stream"].get_extra_info("socket").getsockopt
            names = (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT)
            return [read(socket.SOL_SOCKET, socket.SO_KEEPALIVE), *(read(socket.IPPROTO_TCP, name) for name in names)]

    assert keepalive(transport=PacedTransport(Limiter("1/day"), timeout=0)) == keepalive()


def test_a_client_of_the_guide_streams_and_reports_a_denial(guide: dict[str, Any]) -> None:
    import anthropic

    async def stream(model: str) -> str:
        async with guide["paced_anthropic"]() as client:
            messages = client.with_options(max_retries=0).messages
            async with messages.stream(model=model, max_tokens=9, messages=[]) as reply:
                return "".join([text async for text in reply.text_stream])

    guide["calls"].block("127.0.0.1 blocked", ms=600_000)
    assert asyncio.run(stream("open")) == "hello"
    with pytest.raises(anthropic.APIConnectionError) as raised:
        asyncio.run(stream("blocked"))
    assert isinstance(raised.value.__cause__, RateLimited)


def test_the_guide_settles_a_reply_and_cancels_after_a_denial(guide: dict[str, Any], api: Api) -> None:
    with guide["paced_openai"]() as client:
        assert guide["complete"](client, "ada", "mock", "hi") == "hello"
        guide["calls"].block("127.0.0.1 mock", ms=600_000)
        with pytest.raises(RateLimited):
            guide["complete"](client, "ada", "mock", "hi")
    assert (guide["budgets"].remaining("ada"), len(api.paths)) == (8500, 1)
