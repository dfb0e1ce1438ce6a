"""The older package `ratelimit` and this one behave the same, as far as the older one is documented."""

import asyncio
import inspect
import json
import os
import pickle
import subprocess
from pathlib import Path
from typing import Any

import pytest
from interpreter import said

import ratelimit
from older import scenarios

ROOT = Path(__file__).parents[3]
OLDER = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "python/older/bin/python"


@pytest.fixture(scope="module")
def older() -> dict[str, Any]:
    """Runs the scenarios with the older package, in its own environment."""
    if not OLDER.exists():
        pytest.skip("NOT RUN: comparing with the older package needs `make test-python-slow`")
    program = [OLDER, scenarios.__file__]
    done = subprocess.run(program, capture_output=True, text=True, check=True)
    seen: dict[str, Any] = json.loads(done.stdout)
    return seen


@pytest.mark.slow
def test_every_scenario_runs_with_the_older_package(older: dict[str, Any]) -> None:
    assert list(older) == list(scenarios.SCENARIOS)
    assert len(older) > 20


@pytest.mark.parametrize("name", scenarios.SCENARIOS)
@pytest.mark.slow
def test_a_scenario_has_the_same_result_with_both_packages(name: str, older: dict[str, Any]) -> None:
    ours = json.loads(json.dumps(scenarios.SCENARIOS[name](ratelimit, scenarios.Clock())))
    assert ours == older[name]


def test_a_huge_number_of_calls_becomes_the_highest_limit() -> None:
    assert ratelimit.limits(calls=10**30).clamped_calls == 2**32 - 1


def test_rate_limit_exception_can_be_pickled() -> None:
    raised = pickle.loads(pickle.dumps(ratelimit.RateLimitException("too many calls", 1.5)))
    assert (str(raised), raised.period_remaining) == ("too many calls", 1.5)


def test_an_async_function_sleeps_without_stopping_the_others() -> None:
    async def run() -> list[str]:
        done: list[str] = []

        # Time passes only when the other task has run three times.
        @ratelimit.sleep_and_retry
        @ratelimit.limits(calls=1, period=0.01, clock=lambda: done.count("meanwhile") // 3)
        async def call() -> None:
            done.append("called")

        await call()
        await asyncio.gather(call(), count_up(done))
        return done

    async def count_up(done: list[str]) -> None:
        for _ in range(3):
            await asyncio.sleep(0)
            done.append("meanwhile")

    assert asyncio.run(run()) == ["called", "meanwhile", "meanwhile", "meanwhile", "called"]


def test_an_async_function_that_is_refused_without_raising_returns_none() -> None:
    @ratelimit.limits(calls=1, period=900, raise_on_limit=False)
    async def call() -> str:
        return "called"

    assert inspect.iscoroutinefunction(call)
    assert [asyncio.run(call()) for _ in range(2)] == ["called", None]


def test_a_fork_during_a_call_in_another_thread_does_not_block_the_child() -> None:
    program = """
        import os, signal, threading
        from ratelimit import limits
        inside, go = threading.Event(), threading.Event()

        def clock():
            if threading.current_thread() is not threading.main_thread():
                inside.set()
                go.wait()
            return 0.0

        @limits(calls=5, period=900, clock=clock)
        def call():
            return 7

        other = threading.Thread(target=call)
        other.start()
        inside.wait()
        child = os.fork()
        if child == 0:
            signal.alarm(60)
            os._exit(call())
        print("child", os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
        go.set()
        other.join()
    """
    assert "child 7" in said(program, "-W", "ignore").splitlines()
