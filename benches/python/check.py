"""Processor time of a check, and memory for a key, beside other packages and a plain dict."""

import json
import subprocess
import sys
import tempfile
import time
from collections import deque
from collections.abc import Callable
from pathlib import Path
from random import sample
from statistics import mean
from typing import Any

import ratelimit
import token_bucket
from limits import RateLimitItemPerHour
from limits.storage import MemoryStorage
from limits.strategies import FixedWindowRateLimiter

from rounds import ROUNDS, Side, compare, report

MANY = 4_000_000_000
# Tables grow in steps, so each round measures the memory at another number of keys.
FILLS = range(250_000, 500_000, 30_000)[:ROUNDS]


def key_of(number: int) -> str:
    return f"tenant-7:user:{number:026}"


def side(call: Callable[[Any], object], count: int = 10_000, batch: int = 0) -> Side:
    """Stores `count` keys, and returns what times calls for them."""

    def run(calls: int) -> float:
        # New objects in random order, as a service gets them.
        keys: list[Any] = [key_of(number) for number in sample(range(count), calls)]
        if batch:
            keys = [keys[at : at + batch] for at in range(0, calls, batch)]
        start = time.thread_time()
        deque(map(call, keys), maxlen=0)
        return (time.thread_time() - start) / calls

    run(count)
    return lambda: mean(run(10_000) for _ in range(5))


def plain_dict() -> Callable[[str], bool]:
    """A fixed window written without a library."""
    counts: dict[str, list[int]] = {}

    def check(key: str) -> bool:
        window = int(time.time() // 3600)
        entry = counts.get(key)
        if entry is None or entry[0] != window:
            counts[key] = [window, 1]
            return True
        if entry[1] >= MANY:
            return False
        entry[1] += 1
        return True

    return check


def of_limits() -> Callable[[str], bool]:
    limiter, item = FixedWindowRateLimiter(MemoryStorage()), RateLimitItemPerHour(MANY)
    return lambda key: limiter.hit(item, key)


def ours(**options: Any) -> ratelimit.Limiter:
    return ratelimit.fixed_window(MANY, per_seconds=3600, **options)


def speed() -> None:
    check, plain = side(ours().check), side(plain_dict())
    bucket = token_bucket.Limiter(1000, MANY, token_bucket.MemoryStorage())
    compare("`allow`, 10,000 keys", "a plain dict", side(ours().allow), plain)
    compare("`check`, 10,000 keys", "a plain dict", check, plain)
    compare("`check`, 10,000 keys", "token-bucket", check, side(bucket.consume))
    compare("`check`, 10,000 keys", "limits", check, side(of_limits()))
    compare("`check_many`, 100 keys", "our single checks", side(ours().check_many, batch=100), check)
    large = ours(max_identities=2_000_000)
    compare("`check`, a million keys", "a plain dict", side(large.check, 1_000_000), side(plain_dict(), 1_000_000))


def in_stores() -> None:
    """Compares the calls that the guides teach with a plain `Limiter`. Each is written as in a program."""
    limit, plan = f"{MANY}/hour", f"{MANY - 1}/hour"
    keys = [key_of(number) for number in range(1_000)] * 50

    def timed(loop: Callable[[Any], object], limiter: object) -> Side:
        def run() -> float:
            start = time.thread_time()
            loop(limiter)
            return (time.thread_time() - start) / len(keys)

        return run

    def check(limiter: ratelimit.Limiter | ratelimit.SharedLimiter) -> None:
        for key in keys:
            limiter.check(key)

    def check_by_plan(limiter: ratelimit.SharedLimiter) -> None:
        for key in keys:
            limiter.with_limits(plan).check(key)

    plain, in_memory = timed(check, ours()), ratelimit.shared(limit, name="api", store="memory://")
    compare("`check` on `memory://`, 1,000 keys", "our `Limiter`", timed(check, in_memory), plain)
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        in_file = ratelimit.shared(limit, name="api", store=f"file://{folder}")
        compare("`check` on `file://`, 1,000 keys", "our `Limiter`", timed(check, in_file), plain)
    compare("`with_limits` and `check` on `memory://`", "our `Limiter`", timed(check_by_plan, in_memory), plain)


def resident() -> int:
    for line in Path("/proc/self/status").read_text(encoding="ascii").splitlines():
        if line.startswith("VmRSS:"):
            return int(line.split()[1]) * 1024
    raise OSError("no VmRSS in /proc/self/status")


def grown(who: str) -> list[float]:
    """Returns by how many bytes for each key this process has grown, for each number of keys. Only the limiter keeps
    the keys."""
    call: Callable[[str], object] = ours(max_identities=2_000_000).allow if who == "ours" else of_limits()
    before, done, bytes_a_key = resident(), 0, []
    for count in FILLS:
        for number in range(done, count):
            call(key_of(number))
        done = count
        bytes_a_key.append((resident() - before) / count)
    return bytes_a_key


def memory() -> None:
    sides = (json.loads(subprocess.check_output([sys.executable, __file__, who])) for who in ("ours", "limits"))
    for results in zip(*sides, strict=True):
        report("memory for a key", "limits", "B", *results)


if __name__ == "__main__":
    if len(sys.argv) > 1:
        print(json.dumps(grown(sys.argv[1])))
    else:
        speed()
        in_stores()
        memory()
