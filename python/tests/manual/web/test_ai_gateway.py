"""The gateway of the guide to AI APIs counts exactly, on uvicorn and Redis."""

import http.client
import json
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
import redis_server
from ai_gateway import MODEL, SECTION, Gateway, body_of, running
from serving import until

pytestmark = pytest.mark.slow

PASS_THROUGH = """
@app.middleware("http")
async def pass_through(request, call_next):
    return await call_next(request)
"""
CATCH_ALL = """
@app.exception_handler(Exception)
async def catch_all(request, error):
    return StreamingResponse(iter(["sorry"]), 500)
"""


@pytest.fixture
def gateway(own_redis: redis_server.Server, tmp_path: Path) -> Iterator[Gateway]:
    with running(own_redis, tmp_path, SECTION.block("python") + MODEL) as gateway:
        yield gateway


@pytest.mark.skipif(not shutil.which("curl"), reason="NOT RUN: needs curl")
def test_the_pages_request_reserves_503_tokens_and_costs_123(gateway: Gateway) -> None:
    command = SECTION.block("sh").replace("\\\n", "").replace(":8000", f":{gateway.server.port}")
    output = subprocess.check_output([*shlex.split(command), "--silent", "--noproxy", "*"], text=True)
    assert re.search(r'"tokens";a=4497;.*"quota";a=9497;', output, re.DOTALL), output
    assert output.count('"word "') == 20
    assert output.endswith("data: [DONE]\n\n")
    assert (gateway.settled(), gateway.used_this_minute()) == (123, 123)


def test_the_providers_usage_counts_also_if_the_stream_then_breaks(gateway: Gateway) -> None:
    with pytest.raises(http.client.IncompleteRead):
        gateway.ask(body_of("open word usage fail"))
    assert (gateway.settled(), gateway.used_this_minute()) == (400, 400)


def test_a_parameter_that_is_not_passed_on_is_rejected_by_name(gateway: Gateway) -> None:
    tools = [{"type": "function", "function": {"name": "search"}}]
    bodies = {
        "tools": body_of("a", tools=tools),
        "n": body_of("a", n=2),
        "tool_calls": body_of("a", messages=[{"role": "assistant", "content": "a", "tool_calls": tools}]),
        "include_obfuscation": body_of("a", stream_options={"include_obfuscation": False}),
    }
    for name, body in bodies.items():
        answer = gateway.ask(body)
        assert (answer.status, json.loads(answer.body)["detail"][0]["loc"][-1]) == (422, name)
    assert (gateway.settled(), gateway.used_this_minute()) == (0, 0)


def test_an_invalid_body_costs_no_tokens(gateway: Gateway) -> None:
    gateway.quota.charge("acme", 100)
    bodies = [body_of("a", max_tokens=value) for value in (-5, 0, 4097, 2**40, 1.5, "many")]
    bodies += [body_of("a", messages=value) for value in ([], [None], "a", [{"role": "a long text", "content": "a"}])]
    bodies += [body_of("a", max_completion_tokens=4097), body_of("a", stream=False), body_of(1)]
    for body in [*bodies, {}, [], b"", b"{"]:
        assert gateway.ask(body).status == 422, body
        assert gateway.settled() == 100, body
    assert len(json.loads(gateway.ask(bodies[0]).body)["detail"]) == 1
    assert gateway.ask(body_of("a"), "stranger").status == 401


def test_an_empty_prompt_cannot_pass_an_exhausted_quota(gateway: Gateway) -> None:
    gateway.quota.charge("acme", 10_000)
    assert gateway.ask(body_of("", max_tokens=1)).status == 429


@pytest.mark.parametrize("handler", ["", CATCH_ALL], ids=["plain", "with a handler for Exception"])
def test_a_failed_model_costs_what_it_has_produced(own_redis: redis_server.Server, tmp_path: Path, handler) -> None:
    with running(own_redis, tmp_path, SECTION.block("python") + MODEL + handler) as gateway:
        assert gateway.ask(body_of("fail open")).status == 500
        assert gateway.settled() == 0
        with pytest.raises(http.client.IncompleteRead):
            gateway.ask(body_of("open word word fail word"))
        assert gateway.settled() == 5 + 2


def test_a_failure_before_the_try_block_costs_the_estimate(own_redis: redis_server.Server, tmp_path: Path) -> None:
    with running(own_redis, tmp_path, SECTION.block("python").replace("used = 0", "used = 1 // 0")) as gateway:
        assert gateway.ask(body_of("say a word")).status == 500
        assert gateway.settled() == 503


@pytest.mark.parametrize(("prompt", "cost"), [("open pause word", 3), ("open word word pause word", 5 + 2)])
def test_a_disconnect_costs_the_prompt_and_the_reply_so_far(gateway: Gateway, prompt: str, cost: int) -> None:
    with gateway.paused(prompt):
        assert gateway.used() == len(prompt.split()) + 500
    assert gateway.settled() == cost
    assert "model closed" in gateway.server.written()


@pytest.mark.parametrize("outer", ["", PASS_THROUGH], ids=["plain", "behind other middleware"])
def test_a_disconnect_while_the_model_opens_its_stream_costs_the_prompt(
    own_redis: redis_server.Server, tmp_path: Path, outer: str
) -> None:
    with running(own_redis, tmp_path, SECTION.block("python") + MODEL + outer) as gateway:
        with gateway.paused("pause open pause word"):
            pass
        gateway.server.ask("/resume", "POST")
        assert gateway.settled() == 4
        assert "model closed" in gateway.server.written()


def test_a_disconnect_of_a_client_that_does_not_read_is_settled(gateway: Gateway) -> None:
    with closing(gateway.send(body_of("open flood word pause"))):
        gateway.server.wait_for("flooding")
    assert gateway.settled() == 4 + 2
    assert "model closed" in gateway.server.written()


def test_a_denial_costs_no_tokens_and_calls_no_model(gateway: Gateway) -> None:
    with gateway.paused("open pause"), gateway.paused("open pause"):
        denial = gateway.ask(body_of("open word"))
        assert (denial.status, json.loads(denial.body)["error"]["code"]) == (429, "rate_limit_exceeded")
        assert gateway.used() == 2 * 502
        assert "model closed" not in gateway.server.written()
        assert gateway.ask(body_of("open word"), "globex").status == 200
    assert gateway.settled() == 4


@pytest.mark.parametrize(
    ("minute", "month", "code"), [(4900, 0, "rate_limit_exceeded"), (0, 9900, "insufficient_quota")]
)
def test_a_denial_by_one_token_limit_costs_nothing_in_the_other(
    gateway: Gateway, minute: int, month: int, code: str
) -> None:
    (gateway.rate if minute else gateway.quota).charge("acme", minute or month)
    denial = gateway.ask(body_of("open word", max_tokens=99))
    assert (denial.status, json.loads(denial.body)["error"]["code"]) == (429, code)
    assert (gateway.settled(), gateway.used_this_minute()) == (month, minute)
    assert gateway.ask(body_of("open word", max_tokens=98)).status == 200
    assert (gateway.settled(), gateway.used_this_minute()) == (month + 3, minute + 3)


def test_the_plan_and_the_rate_apply_to_each_customer(gateway: Gateway) -> None:
    for limiter, cost in ((gateway.calls, 20), (gateway.rate, 5000), (gateway.quota, 10_000)):
        limiter.charge("globex", cost)
    statuses = [gateway.ask(body_of("open word")).status for _ in range(21)]
    assert statuses == [200] * 20 + [429]
    assert gateway.ask(body_of("open word"), "globex").status == 200


def test_a_reply_beyond_its_estimate_is_charged_above_the_limit(gateway: Gateway) -> None:
    gateway.quota.charge("acme", 9995)
    assert gateway.ask(body_of("open word word word", max_tokens=1)).status == 200
    assert gateway.settled() == 10_002


def test_a_killed_process_leaves_the_estimate(gateway: Gateway) -> None:
    with gateway.paused("open word pause"):
        gateway.server.process.kill()
        gateway.server.process.wait()
    assert gateway.used() == 503


@pytest.mark.skipif(not shutil.which("redis-server"), reason="NOT RUN: needs redis-server")
def test_the_count_is_exact_after_a_restart_of_a_persistent_redis(tmp_path: Path) -> None:
    with (
        redis_server.running(*SECTION.inline("--appendonly").split()) as redis,
        running(redis, tmp_path, SECTION.block("python") + MODEL) as gateway,
    ):
        assert gateway.ask(body_of("open word")).status == 200
        assert gateway.settled() == 3
        with gateway.paused("open word pause word") as connection:
            redis.process.terminate()
            redis.process.wait()
            gateway.server.ask("/resume", "POST")
            assert connection.getresponse().read().count(b"word") == 2
        assert gateway.ask(body_of("open word word word")).status == 200
        assert gateway.ask(body_of("fail open")).status == 500
        redis.start()
        until(lambda: gateway.used() == 3 + 6 + 7, lambda: f"{gateway.used()}\n{gateway.server.written()}")
        # Nothing is sent twice.
        assert gateway.ask(body_of("open word")).status == 200
        until(lambda: gateway.used() == 3 + 6 + 7 + 3, lambda: str(gateway.used()))


def test_a_quota_that_fails_closed_denies_during_an_outage(own_redis: redis_server.Server, tmp_path: Path) -> None:
    code = SECTION.block("python").replace('-quota", ', f'-quota", {SECTION.inline("on_store_error")}, ')
    with running(own_redis, tmp_path, code + MODEL) as gateway:
        own_redis.kill()
        denial = gateway.ask(body_of("open word"))
        assert (denial.status, json.loads(denial.body)["error"]["code"]) == (429, "rate_limit_exceeded")
        assert (denial.headers["x-should-retry"], denial.headers["retry-after"]) == ("true", "1")
        assert "model closed" not in gateway.server.written()
