"""A process that has no free file descriptors, or cannot start threads."""

import sys

import pytest
from conftest import Redis
from interpreter import run

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="NOT RUN: exhausting these resources needs Linux")

# With this much address space, a thread with a stack of RUST_MIN_STACK cannot start.
LIMITS = {"RLIMIT_NOFILE": 0, "RLIMIT_AS": 2**30}
RUNNERS = {
    "thread": ("import asyncio", "asyncio.run(main())", "limiter."),
    "gevent": ("import gevent.monkey; gevent.monkey.patch_all(); import asyncio", "asyncio.run(main())", "limiter."),
    "asyncio": ("import asyncio", "asyncio.run(main())", "await limiter.a"),
    "trio": ("import trio", "trio.run(main)", "await limiter.a"),
}


@pytest.mark.parametrize("runner", RUNNERS)
@pytest.mark.parametrize("limit", LIMITS)
def test_calls_use_the_fallback_and_then_the_store(redis: Redis, limit: str, runner: str) -> None:
    imports, start, call = RUNNERS[runner]
    done = run(f"""
        {imports}
        import os, resource, ratelimit
        os.environ["RUST_MIN_STACK"] = str(2**30)
        options = dict(name="{limit}-{runner}", store="{redis.url}", on_store_error="local")
        limiter = ratelimit.shared("sliding 1/100ms", **options)
        async def main():
            before = resource.getrlimit(resource.{limit})
            resource.setrlimit(resource.{limit}, ({LIMITS[limit]}, before[1]))
            decisions = [{call}check("ada"), {call}consume("ada", timeout=None)]
            resource.setrlimit(resource.{limit}, before)
            {call}ready(60)
            decisions.append({call}consume("bob", timeout=None))
            print(*(decision.decided_by for decision in decisions if decision))
        {start}
    """)
    assert done.stdout == "local local store\n", done.stderr
    assert "cannot start a background thread" in done.stderr
    assert "panicked" not in done.stderr
