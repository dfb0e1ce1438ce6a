"""Time per check in Redis from one thread, beside `limits`: `in_redis.py REDIS_URL`."""

import os
import sys
import time
from collections.abc import Callable
from functools import partial
from statistics import fmean

import limits
import ratelimit
import redis

from rounds import Side, compare

CALLS = 500
PAUSED_CALLS, PAUSE_S = 25, 0.005
LIMIT = "4000000000/hour"
KEYS = [f"user:{number}" for number in range(CALLS)]
WITH_HEADERS = "limits, with header values"

Call = Callable[[str], object]


def sequential_side(call: Call) -> Side:
    def run() -> float:
        start = time.perf_counter()
        for key in KEYS:
            call(key)
        return (time.perf_counter() - start) / CALLS

    return run


def paused_side(call: Call) -> Side:
    """Times each call after a pause in which all threads fall asleep, as they do between a server's requests."""

    def timed(key: str) -> float:
        time.sleep(PAUSE_S)
        start = time.perf_counter()
        call(key)
        return time.perf_counter() - start

    return lambda: fmean(map(timed, KEYS[:PAUSED_CALLS]))


def sequential_sides(url: str, beside: str, side_of: Callable[[Call], Side]) -> tuple[Side, Side]:
    ours = ratelimit.shared(LIMIT, name="sequential", store=url)
    ours.ready()
    theirs, limit = limits.strategies.FixedWindowRateLimiter(limits.storage.RedisStorage(url)), limits.parse(LIMIT)

    def check(key: str) -> None:
        assert not ours.check(key).degraded, "Redis did not decide"

    def hit(key: str) -> None:
        theirs.hit(limit, key)
        if beside == WITH_HEADERS:
            theirs.get_window_stats(limit, key)

    return side_of(check), side_of(hit)


def pin_to_one_core(url: str) -> None:
    """Pins the server and this process, so that no thread has to wake an idle core. New threads inherit it."""
    core = min(os.sched_getaffinity(0))
    server = redis.Redis.from_url(url).info("server")["process_id"]
    for thread in [server, *os.listdir("/proc/self/task")]:
        os.sched_setaffinity(int(thread), {core})


def main(url: str) -> None:
    def synchronous(what: str, beside: str, side_of: Callable[[Call], Side] = sequential_side) -> None:
        compare(what, beside, 8, partial(sequential_sides, url, beside, side_of))

    synchronous("Redis, Python, synchronous", "limits")
    synchronous("Redis, Python, synchronous", WITH_HEADERS)
    synchronous("Redis, Python, synchronous, 5 ms between calls", "limits", paused_side)
    pin_to_one_core(url)
    synchronous("Redis, Python, synchronous, on one core", "limits")


if __name__ == "__main__":
    main(sys.argv[1])
