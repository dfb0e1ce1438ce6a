"""A process that has no free file descriptors, or cannot start threads."""

import sys
from pathlib import Path

import pytest
from conftest import PATIENCE_S, Redis
from interpreter import run, said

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


def without_threads(store: str, then: str) -> str:
    """Returns a program that takes two leases while no thread can start, and goes on when one can again."""
    return f"""
        import os, resource, threading, time, ratelimit
        from redis import Redis
        os.environ["RUST_MIN_STACK"] = str(2**30)
        threading.stack_size(2**30)
        jobs = ratelimit.Concurrency(2, name="threadless", store={store}, lease_ms=1000, deadline_ms=60_000)
        jobs.in_flight("ada")
        before = resource.getrlimit(resource.RLIMIT_AS)
        used = int(open("/proc/self/statm").read().split()[0]) * resource.getpagesize()
        resource.setrlimit(resource.RLIMIT_AS, (used + 2**29, before[1]))
        with jobs.hold("ada"), jobs.hold("ada"):
            resource.setrlimit(resource.RLIMIT_AS, before)
            {then}
    """


def test_leases_that_found_no_thread_are_renewed_when_one_can_start(redis: Redis) -> None:
    # After the sleep, the store counts a lease only if it was renewed.
    program = without_threads(
        repr(redis.url),
        f"""time.sleep(1.1)
            end = time.monotonic() + {PATIENCE_S}
            while jobs.in_flight("ada") < 2:
                assert time.monotonic() < end, "the leases are not renewed"
                time.sleep(0.01)""",
    )
    assert 'the leases of "threadless" are not renewed' in said(program)


def test_leases_in_a_file_warn_once_that_they_found_no_thread(tmp_path: Path) -> None:
    log = said(without_threads(repr(tmp_path.as_uri()), "pass"))
    assert log.count('the leases of "threadless" are not renewed (cannot start a background thread') == 1


def test_leases_through_a_client_warn_once_that_they_found_no_thread(redis: Redis) -> None:
    log = said(without_threads(f"ratelimit.redis_through(Redis.from_url({redis.url!r}).execute_command)", "pass"))
    assert log.count('the leases of "threadless" are not renewed') == 1
