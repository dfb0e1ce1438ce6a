"""CPU time of a check, and memory for a key, beside `limits`, floodgate-rs and a plain dict."""

import subprocess
import sys
import threading
import time
from collections import deque
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path
from random import sample
from statistics import mean
from typing import Any

import ratelimit
from floodgate import FixedMapping
from limits import RateLimitItem, RateLimitItemPerHour
from limits.storage import MemoryStorage
from limits.strategies import FixedWindowRateLimiter, MovingWindowRateLimiter

from rounds import Side, compare, is_wanted, report

MANY = 4_000_000_000
KEYS = 10_000
# Tables grow in steps, so the memory is averaged over several numbers of keys.
FILLS = range(250_000, 500_000, 30_000)


def key_of(number: int) -> str:
    return f"tenant-7:user:{number:026}"


def seconds_per_call(call: Callable[[str], object], keys: list[str]) -> float:
    start = time.thread_time()
    deque(map(call, keys), maxlen=0)
    return (time.thread_time() - start) / len(keys)


def join_expiry_threads() -> None:
    """Lets the thread of `limits` finish. It would take the interpreter and the caches from the next side."""
    for thread in threading.enumerate():
        if isinstance(thread, threading.Timer):
            thread.join()


def side(call: Callable[[str], object]) -> Side:
    def run() -> float:
        # New objects in random order, as a service gets them.
        seconds = seconds_per_call(call, [key_of(number) for number in sample(range(KEYS), KEYS)])
        join_expiry_threads()
        return seconds

    return run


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


def moving_window(item: RateLimitItem) -> Callable[[str], bool]:
    limiter = MovingWindowRateLimiter(MemoryStorage())
    return lambda key: limiter.hit(item, key)


def of_floodgate() -> Callable[[str], object]:
    return FixedMapping(capacity=MANY, period=timedelta(hours=1)).trigger


def ours(policy: str = f"{MANY}/hour", **options: Any) -> Callable[[str], object]:
    return ratelimit.Limiter(policy, **options).check


def of_two_limiters() -> tuple[Side, Side]:
    first, second = ratelimit.Limiter(f"{MANY}/hour"), ratelimit.Limiter(f"{MANY}/day")

    def together(key: str) -> None:
        assert ratelimit.check_all((first, key), (second, key)).allowed

    def separately(key: str) -> None:
        assert first.check(key).allowed
        assert second.check(key).allowed

    return side(together), side(separately)


def resident() -> int:
    for line in Path("/proc/self/status").read_text(encoding="ascii").splitlines():
        if line.startswith("VmRSS:"):
            return int(line.split()[1]) * 1024
    raise OSError("no VmRSS in /proc/self/status")


def grown(who: str) -> float:
    """Returns by how many bytes this process grows for each key. Only the limiter keeps the keys."""
    call = ours(max_identities=2_000_000) if who == "ours" else of_limits()
    before, done, bytes_a_key = resident(), 0, []
    for count in FILLS:
        for number in range(done, count):
            call(key_of(number))
        done = count
        bytes_a_key.append((resident() - before) / count)
    return mean(bytes_a_key)


def main() -> None:
    compare("Python", "limits", 6, lambda: (side(ours()), side(of_limits())))
    compare("Python", "floodgate-rs", 20, lambda: (side(ours()), side(of_floodgate())))
    compare("Python", "a plain dict", 10, lambda: (side(ours()), side(plain_dict())))
    compare("Python, `check_all`", "our two checks", 4, of_two_limiters)
    if is_wanted(*(row := ("Python, memory per key", "limits"))):
        sizes = (float(subprocess.check_output([sys.executable, __file__, who])) for who in ("ours", "limits"))
        report(*row, "B", *sizes)


if __name__ == "__main__":
    if len(sys.argv) > 1:
        print(grown(sys.argv[1]))
    else:
        main()
