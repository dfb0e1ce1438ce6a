"""OpenAI's SDKs for Python and JavaScript stream from the AI guide's gateway, and retry only what can pass."""

import json
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from unittest import mock

import manual
import pytest
import redis_server
from ai_gateway import MODEL, SECTION, Gateway, body_of, running

pytestmark = pytest.mark.slow

PACKAGING = manual.ROOT / "node/test/packaging"

Outcome = dict[str, Any]
"""The reply or the error, the status and `Retry-After` of each response, and the SDK's waits in seconds."""
Chat = Callable[[Gateway, dict[str, Any], Callable[[], object]], Outcome]
"""Streams a chat completion with the SDK's default retries. Instead of sleeping, the SDK calls the function."""


def client_options(gateway: Gateway) -> dict[str, Any]:
    options: dict[str, Any] = eval(
        SECTION.inline("OpenAI(").replace(":8000", f":{gateway.server.port}"), {"OpenAI": dict}
    )
    return options


def chat_in_python(gateway: Gateway, body: dict[str, Any], on_wait: Callable[[], object]) -> Outcome:
    import openai  # The import takes seconds.

    outcome: Outcome = {"statuses": [], "retryAfters": [], "waits": []}

    def record(response: Any) -> None:
        outcome["statuses"].append(response.status_code)
        if "retry-after" in response.headers:
            outcome["retryAfters"].append(int(response.headers["retry-after"]))

    def sleep(seconds: float) -> None:
        outcome["waits"].append(seconds)
        on_wait()

    http_client = openai.DefaultHttpxClient(event_hooks={"response": [record]}, trust_env=False)
    with (
        openai.OpenAI(**client_options(gateway), http_client=http_client) as client,
        mock.patch("openai._base_client.time", mock.Mock(wraps=time, sleep=sleep)),
    ):
        try:
            chunks = client.chat.completions.create(**body)
        except openai.RateLimitError as error:
            return outcome | {"code": error.code, "message": error.message}
        return outcome | {"reply": "".join(chunk.choices[0].delta.content or "" for chunk in chunks)}


def chat_in_javascript(gateway: Gateway, body: dict[str, Any], on_wait: Callable[[], object]) -> Outcome:
    options = client_options(gateway)
    command = ["node", str(PACKAGING / "openai-client.mjs"), options["base_url"], options["api_key"], json.dumps(body)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as node:
        assert node.stdin
        assert node.stdout
        while (line := node.stdout.readline()) == "waiting\n":
            on_wait()
            print(file=node.stdin, flush=True)
    outcome: Outcome = json.loads(line)
    return outcome


@pytest.fixture(params=["Python", "JavaScript"])
def chat(request: pytest.FixtureRequest) -> Chat:
    if request.param == "Python":
        return chat_in_python
    if not (shutil.which("node") and (PACKAGING / "node_modules/openai").exists()):
        pytest.skip("NOT RUN: needs Node.js, and `npm ci` in node/test/packaging")
    return chat_in_javascript


@pytest.fixture
def gateway(own_redis: redis_server.Server, tmp_path: Path) -> Iterator[Gateway]:
    with running(own_redis, tmp_path, SECTION.block("python") + MODEL) as gateway:
        yield gateway


def test_a_reply_is_streamed_and_settled(chat: Chat, gateway: Gateway) -> None:
    body = body_of("say a word", max_completion_tokens=2)
    # An SDK's earlier reply has more properties than the gateway reads.
    body["messages"].append({"role": "assistant", "content": "word", "refusal": None})
    outcome = chat(gateway, body, lambda: None)
    assert (outcome["statuses"], outcome["reply"]) == ([200], "word word ")
    assert gateway.settled() == 4 + 2


@pytest.mark.parametrize(
    ("charged", "prompt", "code", "words"),
    [
        pytest.param(10_000, "a", "insufficient_quota", "this month", id="the month and the minute are used up"),
        pytest.param(1, "a " * 4501, "request_too_large", "too large", id="the estimate exceeds a whole minute"),
    ],
)
def test_a_lasting_denial_fails_after_one_request(
    chat: Chat, gateway: Gateway, charged: int, prompt: str, code: str, words: str
) -> None:
    gateway.quota.charge("acme", charged)
    outcome = chat(gateway, body_of(prompt), lambda: None)
    assert (outcome["statuses"], outcome["waits"], outcome["code"]) == ([429], [], code)
    assert words in outcome["message"]
    assert gateway.settled() == charged


def test_the_rest_of_a_month_serves_only_a_smaller_request(
    chat: Chat, own_redis: redis_server.Server, tmp_path: Path
) -> None:
    code = SECTION.block("python").replace('"acme", "sliding 5000/', '"acme", "sliding 50000/')
    with running(own_redis, tmp_path, code) as gateway:
        gateway.quota.charge("acme", 9998)
        outcome = chat(gateway, body_of("a"), lambda: None)
        assert (outcome["statuses"], outcome["code"]) == ([429], "insufficient_quota")
        assert chat(gateway, body_of("a", max_tokens=1), lambda: None)["reply"] == "word "


@pytest.mark.parametrize("limit", ["tokens", "requests", "streams"])
def test_a_short_denial_is_retried_after_retry_after(chat: Chat, gateway: Gateway, limit: str) -> None:
    with ExitStack() as held:
        if limit == "streams":
            held.callback(gateway.settled)
            held.enter_context(gateway.paused("open pause"))
            held.enter_context(gateway.paused("open pause"))
        else:
            limiter = gateway.quota if limit == "tokens" else gateway.calls
            limiter.charge("acme", 5000)
            held.callback(gateway.server.ask, "/reset", "POST")
        outcome = chat(gateway, body_of("open word"), held.close)
    assert (outcome["statuses"], outcome["reply"]) == ([429, 200], "word")
    assert outcome["waits"] == pytest.approx(outcome["retryAfters"])
