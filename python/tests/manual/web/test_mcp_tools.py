"""The MCP server of the guide to AI APIs, with the official SDK's client."""

import asyncio
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx2
import manual
import pytest
import redis_server
from mcp import Client, StdioServerParameters
from mcp.client.stdio import stdio_client
from mcp.client.streamable_http import streamable_http_client
from serving import Server, serve

pytestmark = pytest.mark.slow

SECTION = manual.page("docs/guides/ai.md").section("Limit MCP tool calls")
REDIS = "redis://localhost:6379"

# A token is "CLIENT.USER", and the user may be empty.
VERIFIER = """
from mcp.server.auth.provider import AccessToken
from mcp.server.auth.settings import AuthSettings


class Verifier:
    async def verify_token(self, token):
        client, user = token.split(".")
        return AccessToken(token=token, client_id=client, scopes=[], subject=user or None)


AUTH = AuthSettings(issuer_url="http://127.0.0.1", resource_server_url=None)
"""


@contextmanager
def running(redis: redis_server.Server, folder: Path) -> Iterator[Server]:
    code = SECTION.block("python").replace(REDIS, redis.url)
    code = code.replace("middleware=[", "token_verifier=Verifier(), auth=AUTH, middleware=[")
    (folder / "main.py").write_text(VERIFIER + code + SECTION.inline("app ="))
    with serve(["uvicorn", "--port", "PORT", "main:app"], folder=folder) as server:
        yield server


async def count_allowed(client: Client, calls: int) -> int:
    """Calls the tool, and checks that each denial is a result with the wait."""
    allowed = 0
    async with client:
        for _ in range(calls):
            result = await client.call_tool("search", {"query": "x"})
            text = result.content[0].text
            if result.is_error:
                wait = re.fullmatch(r"Rate limit exceeded\. Try again in (\d+) seconds\.", text)
                assert wait, text
                assert 1 <= int(wait[1]) <= 60
            else:
                assert text == "results for x"
                allowed += 1
            assert [tool.name for tool in (await client.list_tools()).tools] == ["search"]
    return allowed


def allowed_over_http(server: Server, token: str, calls: int, mode: str = "auto") -> int:
    async def run() -> int:
        async with httpx2.AsyncClient(headers={"authorization": f"Bearer {token}"}, trust_env=False) as http:
            transport = streamable_http_client(f"http://127.0.0.1:{server.port}/mcp", http_client=http)
            return await count_allowed(Client(transport, mode=mode), calls)

    return asyncio.run(run())


@pytest.mark.parametrize("mode", ["auto", "legacy"])
def test_each_user_has_five_calls_on_all_servers(own_redis: redis_server.Server, tmp_path: Path, mode: str) -> None:
    with running(own_redis, tmp_path) as first, running(own_redis, tmp_path) as second:
        assert allowed_over_http(first, "hosted.ada", 6, mode) == 5
        assert allowed_over_http(first, "hosted.bob", 6, mode) == 5
        assert allowed_over_http(second, "desktop.ada", 1, mode) == 0


def test_tokens_without_a_user_share_a_limit_also_in_an_outage(own_redis: redis_server.Server, tmp_path: Path) -> None:
    with running(own_redis, tmp_path) as server:
        own_redis.kill()
        assert allowed_over_http(server, "hosted.", 3) == 3
        assert allowed_over_http(server, "desktop.", 3) == 2


def test_over_stdio_each_process_has_its_own_limit(tmp_path: Path) -> None:
    program = tmp_path / "main.py"
    program.write_text(SECTION.block("python").replace(REDIS, SECTION.inline("memory:")) + SECTION.inline("server.run"))
    parameters = StdioServerParameters(command=sys.executable, args=[str(program)])
    with (tmp_path / "log").open("w") as log:
        for _ in range(2):
            assert asyncio.run(count_allowed(Client(stdio_client(parameters, log)), 6)) == 5
