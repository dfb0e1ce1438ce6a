"""The gateway of the guide to AI APIs counts exactly, on uvicorn and Redis."""

import http.client
import json
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import manual
import pytest
import redis_server
from serving import PATIENCE_S, Answer, Server, serve, until

import ratelimit

pytestmark = pytest.mark.slow

PAGE = manual.page("docs/guides/ai.md")
SECTION = PAGE.section("Limit tokens, requests and streams")

# The words of a prompt are the model's script, and each is a token. Without "open", the script is the page's model.
MODEL = """
page_model = model
resumed = asyncio.Event()


async def pause():
    print("paused", flush=True)
    await resumed.wait()
    resumed.clear()


async def play(steps):
    for step in steps:
        if step == "fail":
            raise ConnectionError("the model has failed")
        if step == "pause":
            await pause()
        if step == "word":
            yield "word"
        if step == "flood":
            print("flooding", flush=True)
            yield "x" * 50_000_000


@asynccontextmanager
async def model(chat):
    before, is_script, after = chat.prompt.partition("open")
    if not is_script:
        async with page_model(chat) as chunks:
            yield chunks
        return
    async for _ in play(before.split()):
        pass
    try:
        yield play(after.split())
    finally:
        print("model closed", flush=True)


@app.post("/resume")
async def resume():
    resumed.set()
"""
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


class Gateway:
    """The page's program, and a second view of its counters."""

    def __init__(self, server: Server, redis: redis_server.Server) -> None:
        self.server = server
        self.quota = ratelimit.shared("10000/month", name="tokens", store=redis.url)
        self.places = ratelimit.Concurrency(2, name="streams", store=redis.url)

    def send(self, body: object, customer: str = "acme") -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection("127.0.0.1", self.server.port, timeout=PATIENCE_S)
        headers = {"x-api-key": f"key-of-{customer}", "content-type": "application/json"}
        connection.request("POST", "/chat", body if isinstance(body, bytes) else json.dumps(body), headers)
        return connection

    def ask(self, body: object, customer: str = "acme") -> Answer:
        with closing(self.send(body, customer)) as connection:
            response = connection.getresponse()
            return Answer(response.status, dict(response.getheaders()), response.read())

    @contextmanager
    def paused(self, prompt: str, customer: str = "acme") -> Iterator[http.client.HTTPConnection]:
        """Sends a prompt, and waits for its model to pause. Disconnects at the end."""
        before = self.server.written().count("paused")
        with closing(self.send({"prompt": prompt}, customer)) as connection:
            until(lambda: self.server.written().count("paused") > before, self.server.written)
            yield connection

    def used(self) -> int:
        return self.quota.usage("acme")[0].used

    def settled(self) -> int:
        """Returns the count once all requests have ended. A request settles before it releases its place."""
        until(lambda: self.places.in_flight("acme") == 0, self.server.written)
        return self.used()


@contextmanager
def running(redis: redis_server.Server, folder: Path, code: str) -> Iterator[Gateway]:
    (folder / "main.py").write_text(code.replace("redis://localhost:6379", redis.url))
    with serve(["uvicorn", "--port", "PORT", "main:app"], folder=folder) as server:
        yield Gateway(server, redis)


@pytest.fixture
def gateway(own_redis: redis_server.Server, tmp_path: Path) -> Iterator[Gateway]:
    with running(own_redis, tmp_path, SECTION.block("python") + MODEL) as gateway:
        yield gateway


@pytest.mark.skipif(not shutil.which("curl"), reason="NOT RUN: needs curl")
def test_the_pages_request_reserves_503_tokens_and_costs_23(gateway: Gateway) -> None:
    command = SECTION.block("sh").replace("\\\n", "").replace(":8000", f":{gateway.server.port}")
    output = subprocess.check_output([*shlex.split(command), "--silent", "--noproxy", "*"], text=True)
    assert re.search(r'"tokens";a=9497;', output), output
    assert output.count('data: "word"') == 20
    assert gateway.settled() == 23
    assert eval(SECTION.inline("quota."), {"quota": gateway.quota}) == 9977


def test_an_invalid_body_costs_no_tokens(gateway: Gateway) -> None:
    gateway.quota.charge("acme", 100)
    bodies = [{"prompt": "a", "max_tokens": value} for value in (-5, 0, 4097, 2**40, 1.5, "many", None)]
    for body in [*bodies, {}, [], {"prompt": ""}, {"prompt": "a" * 20_001}, b"", b"{"]:
        assert gateway.ask(body).status == 422, body
        assert gateway.settled() == 100, body
    assert len(json.loads(gateway.ask(bodies[0]).body)["detail"]) == 1
    assert gateway.ask({"prompt": "a"}, "stranger").status == 401


@pytest.mark.parametrize("handler", ["", CATCH_ALL], ids=["plain", "with a handler for Exception"])
def test_a_failed_model_costs_what_it_has_produced(own_redis: redis_server.Server, tmp_path: Path, handler) -> None:
    with running(own_redis, tmp_path, SECTION.block("python") + MODEL + handler) as gateway:
        assert gateway.ask({"prompt": "fail open"}).status == 500
        assert gateway.settled() == 0
        with pytest.raises(http.client.IncompleteRead):
            gateway.ask({"prompt": "open word word fail word"})
        assert gateway.settled() == 5 + 2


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
    with closing(gateway.send({"prompt": "open flood word pause"})):
        gateway.server.wait_for("flooding")
    assert gateway.settled() == 4 + 2
    assert "model closed" in gateway.server.written()


def test_a_denial_costs_no_tokens_and_calls_no_model(gateway: Gateway) -> None:
    with gateway.paused("open pause"), gateway.paused("open pause"):
        denial = gateway.ask({"prompt": "open word"})
        assert (denial.status, json.loads(denial.body)["violated-policies"]) == (429, ["streams"])
        assert gateway.used() == 2 * 502
        assert "model closed" not in gateway.server.written()
        assert gateway.ask({"prompt": "open word"}, "globex").status == 200
    assert gateway.settled() == 4

    gateway.quota.charge("acme", 9896)
    denial = gateway.ask({"prompt": "open word", "max_tokens": 99})
    assert (denial.status, json.loads(denial.body)["violated-policies"]) == (429, ["tokens"])
    assert gateway.settled() == 9900
    assert gateway.ask({"prompt": "open word", "max_tokens": 98}).status == 200
    assert gateway.settled() == 9903


def test_the_plan_and_the_rate_apply_to_each_customer(gateway: Gateway) -> None:
    gateway.quota.charge("globex", 10_000)
    statuses = [gateway.ask({"prompt": "open word"}, "globex").status for _ in range(21)]
    assert statuses == [200] * 20 + [429]
    assert gateway.ask({"prompt": "open word"}).status == 200


def test_a_reply_beyond_its_estimate_is_charged_above_the_quota(gateway: Gateway) -> None:
    gateway.quota.charge("acme", 9995)
    assert gateway.ask({"prompt": "open word word word", "max_tokens": 1}).status == 200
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
        assert gateway.ask({"prompt": "open word"}).status == 200
        assert gateway.settled() == 3
        with gateway.paused("open word pause word") as connection:
            redis.process.terminate()
            redis.process.wait()
            gateway.server.ask("/resume", "POST")
            assert connection.getresponse().read().count(b"word") == 2
        assert gateway.ask({"prompt": "open word word word"}).status == 200
        assert gateway.ask({"prompt": "fail open"}).status == 500
        redis.start()
        until(lambda: gateway.used() == 3 + 6 + 7, lambda: f"{gateway.used()}\n{gateway.server.written()}")
        # Nothing is sent twice.
        assert gateway.ask({"prompt": "open word"}).status == 200
        until(lambda: gateway.used() == 3 + 6 + 7 + 3, lambda: str(gateway.used()))


def test_a_quota_that_fails_closed_denies_during_an_outage(own_redis: redis_server.Server, tmp_path: Path) -> None:
    code = SECTION.block("python").replace('name="tokens"', f'name="tokens", {SECTION.inline("on_store_error")}')
    with running(own_redis, tmp_path, code + MODEL) as gateway:
        own_redis.kill()
        assert gateway.ask({"prompt": "open word"}).status in (429, 503)
        assert "model closed" not in gateway.server.written()
