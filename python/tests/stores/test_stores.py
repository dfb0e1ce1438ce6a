"""One program works with every store, in threads, event loops, green threads and other processes."""

import asyncio
import enum
import os
import pickle
import socket
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from conftest import PATIENCE_S, Redis
from interpreter import said
from opentelemetry.sdk.metrics import MeterProvider
from opentelemetry.sdk.metrics.export import InMemoryMetricReader
from prometheus_client import CollectorRegistry

from ratelimit import Limiter, ManualClock, shared
from ratelimit.metrics.opentelemetry import observe
from ratelimit.metrics.prometheus import LimiterCollector

LIMIT = "sliding 3/day"
CLUSTER = "cluster://?listen=127.0.0.1:0"


@pytest.fixture(params=["memory", "redis", "cluster", *["folder"] * (sys.platform == "linux")])
def store(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    if request.param == "redis":
        return str(request.getfixturevalue("redis").url)
    return {"memory": "memory://", "folder": (tmp_path / "a b").as_uri(), "cluster": CLUSTER}[request.param]


@pytest.fixture
def dead() -> Iterator[str]:
    """The address of a port that refuses connections."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"redis://:hunter2@127.0.0.1:{reserved.getsockname()[1]}"


async def await_every_method(limiter: Any) -> None:
    await limiter.aready(PATIENCE_S)
    taken = await limiter.acheck("ada", 2)
    assert (await limiter.aremaining("ada"), (await limiter.apeek("ada")).remaining) == (1, 0)
    assert await limiter.arefund("ada", taken) == 2
    assert list(map(bool, await limiter.acheck_many(["ada", "bob", "ada"], 2))) == [True, True, False]
    assert await limiter.areset("ada")
    await limiter.aclear()
    assert await limiter.aconsume("bob", 3, timeout=PATIENCE_S)


def test_one_setting_chooses_the_store(store: str) -> None:
    asyncio.run(await_every_method(shared(LIMIT, name="awaited", store=store)))
    assert sum(shared(LIMIT, name="each call", store=store).allow("ada") for _ in range(10)) == 3


def test_a_limiter_in_memory_has_the_awaited_methods() -> None:
    asyncio.run(await_every_method(Limiter(LIMIT)))


@pytest.mark.burst
def test_a_burst_adds_at_most_one_limit(store: str) -> None:
    limiter = shared("sliding 100/day", name="burst", store=store, on_store_error="allow")

    async def run() -> Any:
        return await asyncio.gather(*(limiter.acheck("ada") for _ in range(20_000)))

    allowed = Counter(decision.decided_by for decision in asyncio.run(run()) if decision)
    assert allowed["nobody"] == 0
    assert max(allowed.values()) <= 100 <= allowed.total()


def test_a_limiter_is_pickled_if_another_process_can_open_it(store: str) -> None:
    limiter = shared(LIMIT, name="pickled", store=store, max_waiters=0)
    if store.startswith(("memory", "cluster")):
        with pytest.raises(TypeError, match=f"cannot pickle this limiter: .*{store.partition(':')[0]}"):
            pickle.dumps(limiter)
        return
    assert said(f"import pickle; print(pickle.loads({pickle.dumps(limiter)!r}).check('ada', 3).remaining)") == "0\n"
    with pytest.raises(RuntimeError, match="max_waiters is 0"):
        pickle.loads(pickle.dumps(limiter)).consume("ada", timeout=None)


def test_an_integer_is_the_key_of_its_digits() -> None:
    limiter, user = Limiter(LIMIT), enum.IntEnum("user", {"ADA": 42})
    assert [decision.remaining for decision in limiter.check_many([42, "42", user.ADA, -42])] == [2, 1, 0, 2]
    assert (limiter.check(("user", 2**70)).remaining, limiter.remaining(("user", str(2**70)))) == (2, 2)
    wrong: Any
    for wrong in (True, 42.0, ("user", False)):
        with pytest.raises(TypeError, match="must be str, int, "):
            limiter.check(wrong)


def test_an_outage_denies_no_new_client(dead: str, caplog: pytest.LogCaptureFixture) -> None:
    limiter = shared("sliding 1/day", name="clients", store=dead)
    assert all(limiter.allow(client) for client in range(101_000))
    assert not limiter.allow(100_999)
    assert caplog.text.count("has a local fallback that is full") == 1


def test_the_operator_sees_a_failed_store(dead: str, caplog: pytest.LogCaptureFixture) -> None:
    limiter = shared(LIMIT, name="login", store=dead)
    with pytest.raises(ConnectionError, match=r'limit "login" \(redis://127.0.0.1:\d+.*\) is not ready: .*refused'):
        limiter.ready(timeout=0)
    [decision, *_] = limiter.check_many(["ada"] * 7)
    assert pickle.loads(pickle.dumps(decision)).decided_by == "local"
    assert (limiter.stats(), limiter.stats().busy, limiter.stats().failed) == ((3, 4, 0, 0), 0, 7)
    assert "so this process counts alone" in caplog.text
    assert "hunter2" not in caplog.text

    limiters = {"login": limiter, "near": shared(LIMIT, name="near", store="memory://"), "plain": Limiter(LIMIT)}
    registry, reader = CollectorRegistry(), InMemoryMetricReader()
    registry.register(LimiterCollector(limiters))
    failed = {"limiter": "login", "reason": "failed"}
    assert registry.get_sample_value("ratelimit_degraded_decisions_total", failed) == 7
    assert [registry.get_sample_value("ratelimit_identities", {"limiter": name}) for name in limiters] == [None, 0, 0]
    observe(limiters, MeterProvider([reader]).get_meter("test"))
    data: Any = reader.get_metrics_data()
    points = data.resource_metrics[0].scope_metrics[0].metrics[1].data.data_points
    assert [(point.attributes, point.value) for point in points if point.value] == [(failed, 7)]


def test_green_threads_go_on_while_calls_wait(redis: Redis) -> None:
    program = f"""
        from gevent import monkey; monkey.patch_all()
        import gevent, ratelimit
        limiter = ratelimit.shared("sliding 100/day", name="green", store="{redis.url}")
        checks = [gevent.spawn(limiter.allow, "ada") for _ in range(300)]
        print(sum(check.get() for check in checks))
        # Only a wake-up ends these before tomorrow.
        waits = [gevent.spawn(limiter.consume, "ada", timeout=None) for _ in range(20)]
        gevent.sleep(0)
        limiter.remaining("ada")  # Redis replies in order, so the others have been denied by now.
        waits.pop(0).kill()
        limiter.reset("ada")
        print(sum(bool(wait.get(timeout=30)) for wait in waits))
    """
    assert said(program) == "100\n19\n"


def test_a_process_forks_while_its_threads_ask_the_store(redis: Redis) -> None:
    program = f"""
        import os, threading, warnings, ratelimit
        warnings.simplefilter("ignore")
        limiter, ended = ratelimit.shared("1000000/366d", name="forks", store="{redis.url}"), threading.Event()
        def work():
            while not ended.wait(0.001):
                limiter.consume("ada", timeout=None)
        for _ in range(4):
            threading.Thread(target=work).start()
        for _ in range(10):
            if not (child := os.fork()):
                os._exit(limiter.consume("ada", timeout=None).degraded)
            print(os.waitpid(child, 0)[1], end="")
        ended.set()
    """
    assert said(program) == "0" * 10


class WithoutReaders(asyncio.SelectorEventLoop):
    """Watches no sockets, like the default event loop on Windows."""

    def add_reader(self, *_: Any) -> None:  # type: ignore[override]
        raise NotImplementedError


def uvloop() -> Any:
    import uvloop

    return uvloop.new_event_loop()


@pytest.mark.parametrize("make", [asyncio.new_event_loop, uvloop, WithoutReaders])
def test_a_task_of_a_closed_event_loop_holds_up_nobody(make: Any) -> None:
    clock = ManualClock()
    limiter, loop = Limiter("1/minute", clock=clock), make()
    limiter.check("ada")
    loop.set_exception_handler(lambda *_: None)
    woken, left = (loop.create_task(limiter.aconsume("ada", timeout=None)) for _ in range(2))
    loop.call_later(0.01, clock.advance, 60_000)
    assert loop.run_until_complete(woken)
    loop.close()
    clock.advance(60_000)
    assert asyncio.run(asyncio.wait_for(limiter.aconsume("ada", timeout=None), 30))
    assert not left.done()


def test_event_loops_leave_no_files_open() -> None:
    limiter, before = Limiter("sliding 1/2ms"), len(os.listdir("/dev/fd"))
    for _ in range(50):
        asyncio.run(limiter.aconsume("ada", timeout=None))
    assert len(os.listdir("/dev/fd")) < before + 4


def test_calls_that_wait_ask_a_function_together_and_end_without_its_answer() -> None:
    asked = []

    async def silent(*hit: Any) -> None:
        asked.append(hit)
        await asyncio.Event().wait()

    async def run() -> Any:
        limiter = shared("100/day", name="api", store=silent, deadline_ms=3_600_000)
        return await asyncio.wait_for(asyncio.gather(*(limiter.aconsume("ada", timeout=0.2) for _ in range(9))), 30)

    assert [decision.timed_out for decision in asyncio.run(run())] == [True] * 9
    assert len(asked) == 9


@pytest.mark.parametrize("watch", [LimiterCollector, observe])
def test_metrics_refuse_what_is_no_limiter(watch: Any) -> None:
    with pytest.raises(TypeError, match=r"limiters\['api'\] is str, must be a limiter"):
        watch({"api": LIMIT})


def test_an_option_of_the_limiter_in_an_address_is_reported(dead: str, caplog: pytest.LogCaptureFixture) -> None:
    shared(LIMIT, name="misplaced", store=f"{dead}?join_keys=true&on_store_error=deny")
    assert caplog.messages == ['on_store_error has no effect in the address of the limit "misplaced"; set it beside it']
