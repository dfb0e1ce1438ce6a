"""Tests an installed package on any system, with nothing but Python: the vectors, waiting and stores.

smoke.py SITE [STORE_URL...]    SITE is the directory that the package has to come from

The cluster and the swap store always run, because they need no server.
"""

import asyncio
import platform
import re
import sys
import sysconfig
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from membership import wait_for_peer
from world import WAYS, World, cases, fits

import ratelimit
import ratelimit.metrics
import ratelimit.testing
import ratelimit.web

README = Path(__file__).parents[1] / "README.md"
# An emulated machine can take longer than the default deadline.
TIMEOUT_S = 60

Store = str | ratelimit.Cluster | ratelimit.SwapStore


def replay_vectors() -> int:
    steps = 0
    for name, case in cases("world"):
        for way in WAYS:
            if fits(way, case):
                try:
                    steps += World(case, way).run()
                except AssertionError as differs:
                    raise SystemExit(f"{name} ({way}): {case['why']}\n{differs}") from differs
    assert steps > 0
    return steps


def use_each_module() -> None:
    [example] = re.findall(r"^```python\n(.*?)^```$", README.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)
    exec(example, {})
    limited = ratelimit.limit("1/day")(lambda: "called")
    assert limited() == "called"
    try:
        limited()
    except ratelimit.RateLimited as refused:
        assert refused.decision.kind == "denied"
    else:
        raise AssertionError("the second call was allowed")
    assert ratelimit.web.client("10.0.0.1", {"X-Forwarded-For": "203.0.113.9"}, trusted_proxies=1) == "203.0.113.9"
    limiter = ratelimit.Limiter("1000/day", clock=ratelimit.testing.ManualClock())
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: [limiter.check("ada") for _ in range(500)], range(4)))
    assert limiter.stats() == (1000, 1000, 0, 0)


def wait(limiter: ratelimit.Limiter | ratelimit.SharedLimiter) -> None:
    """Waits on the system's clock, in threads and in the default event loop. Six permits span at least five windows."""

    async def in_tasks() -> list[ratelimit.Decision]:
        return await asyncio.gather(*(limiter.aconsume("ada", timeout=TIMEOUT_S) for _ in range(3)))

    with ThreadPoolExecutor(3) as pool:
        in_threads = pool.map(lambda _: limiter.consume("ada", timeout=TIMEOUT_S), range(3))
        permits = [*asyncio.run(in_tasks()), *in_threads]
    times = sorted(permit.at_ms for permit in permits)
    assert all(permit.allowed and not permit.degraded for permit in permits), permits
    assert times[-1] - times[0] >= 100, times


def share(*stores: Store) -> None:
    """Opens one limit through two stores that reach the same counters."""

    def open_limit(policy: str, name: str, store: Store) -> ratelimit.SharedLimiter:
        limiter = ratelimit.shared(policy, name=f"{name}-{run}", store=store, deadline_ms=TIMEOUT_S * 1000)
        limiter.ready(TIMEOUT_S)
        return limiter

    async def in_tasks() -> list[ratelimit.Decision]:
        return await asyncio.gather(*(second.acheck("ada") for _ in range(100)))

    run = uuid.uuid4()
    first, second = (open_limit("sliding 150/hour", "exact", store) for store in stores)
    with ThreadPoolExecutor(4) as pool:
        in_threads = pool.map(first.check, ["ada"] * 100)
        decisions = [*asyncio.run(in_tasks()), *in_threads]
    assert {decision.decided_by for decision in decisions} == {"store"}
    assert sum(decision.allowed for decision in decisions) == 150
    wait(open_limit("sliding 1/20ms", "paced", stores[1]))
    hold(*(ratelimit.Concurrency(1, name=f"jobs-{run}", store=store, deadline_ms=TIMEOUT_S * 1000) for store in stores))


def hold(one: ratelimit.Concurrency, other: ratelimit.Concurrency) -> None:
    """Passes the only place of a concurrency limit from a thread to a task."""

    async def in_task() -> int:
        async with other.hold("ada", timeout=TIMEOUT_S):
            return await one.ain_flight("ada")

    with one.hold("ada"), suppress(ratelimit.RateLimited), other.hold("ada"):
        raise AssertionError("the place was granted twice")
    assert asyncio.run(in_task()) == 1


def share_in_cluster() -> None:
    leader = ratelimit.Cluster.join([], listen="127.0.0.1:0")
    ratelimit.shared("1/day", name="ready", store=leader).ready(TIMEOUT_S)
    member = ratelimit.Cluster.join([leader.address], listen="127.0.0.1:0")
    wait_for_peer(member)
    share(leader, member)
    member.leave()
    leader.leave()


def share_through_swaps() -> None:
    values: dict[str, str] = {}
    lock = threading.Lock()

    def swap(key: str, old: str | None, new: str, _expires_at_ms: int) -> bool:
        with lock:
            is_unchanged = values.get(key) == old
            if is_unchanged:
                values[key] = new
            return is_unchanged

    share(ratelimit.swap_store(values.get, swap), ratelimit.swap_store(values.get, swap))


def main(site: str, *urls: str) -> None:
    found = Path(ratelimit.__file__).resolve()
    assert found.is_relative_to(Path(site).resolve()), f"{found} is not in {site}"
    for name in ("py.typed", "_ratelimit.pyi", "usage-rules.md"):
        assert (found.parent / name).is_file(), name
    steps = replay_vectors()
    use_each_module()
    wait(ratelimit.Limiter("sliding 1/20ms"))
    share_in_cluster()
    share_through_swaps()
    for url in urls:
        share(url, url)
    if sysconfig.get_config_var("Py_GIL_DISABLED"):
        assert not sys._is_gil_enabled(), "the package has enabled the GIL"  # type: ignore[attr-defined]
    stores = ", ".join(["cluster", "swap", *(url.partition(":")[0] for url in urls)])
    print(f"Python {platform.python_version()} on {sysconfig.get_platform()}: {steps} steps, waiting, {stores}")


if __name__ == "__main__":
    main(*sys.argv[1:])
