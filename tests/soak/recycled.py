"""One process of a recycling run: recycled.py keeper URL, master URL WORKERS, or worker URL NUMBER KEYS.

A `keeper` keeps some keys busy until SIGTERM. A `master` does so too while it replaces its workers, as gunicorn does
with `max_requests`. A `worker` uses the busy keys and some of its own, and exits.
"""

import os
import signal
import sys
import threading
import time
import uuid
from typing import NoReturn

import ratelimit

# Long enough for a busy machine, so that the store makes every decision.
DEADLINE_MS = 60_000
BUSY_KEYS = list(range(60))
# New keys come at a steady rate, so that the store's size does not depend on how fast a busy machine starts workers.
NEW_KEYS_PER_S = 14
WORKER_INTERVAL_S = 0.36
MAX_RUNNING = 2
# One of this many workers is a new program instead of a fork, is killed, or takes a permit that never expires.
FRESH_EVERY, KILLED_EVERY, COUNTED_EVERY = 7, 23, 10
TOTAL = 100_000


class Limits:
    def __init__(self, url: str) -> None:
        policies = {"fixed": f"{TOTAL}/2s", "sliding": "sliding 500/2s", "bucket": f"bucket {TOTAL} + 1000/s"}
        self.rates = [
            ratelimit.shared(policy, name=name, store=url, deadline_ms=DEADLINE_MS) for name, policy in policies.items()
        ]
        self.places = ratelimit.Concurrency(1000, name="places", store=url, deadline_ms=DEADLINE_MS, lease_ms=5000)
        self.quota = ratelimit.shared(f"bucket {TOTAL} + 1/366d", name="quota", store=url, deadline_ms=DEADLINE_MS)

    def use_busy_keys(self) -> None:
        for limiter in self.rates:
            limiter.check_many(BUSY_KEYS)

    def require_store_decisions(self) -> None:
        limiters: list[ratelimit.SharedLimiter | ratelimit.Concurrency] = [*self.rates, self.places, self.quota]
        for limiter in limiters:
            stats = limiter.stats()
            if stats.busy or stats.failed or stats.denied or stats.saturated:
                raise RuntimeError(f"the store has not allowed every call of {limiter.name}: {stats}")


def keep_busy(limits: Limits, is_over: threading.Event) -> None:
    while not is_over.wait(0.5):
        with limits.places.hold("busy"):
            limits.use_busy_keys()


def work(limits: Limits, number: int, new_keys: int) -> NoReturn:
    with limits.places.hold("busy"):
        limits.use_busy_keys()
        for limiter in limits.rates:
            limiter.check_many([uuid.uuid4().hex for _ in range(new_keys)])
        if number % COUNTED_EVERY == 0:
            limits.quota.check("all")
        limits.require_store_decisions()
        if number % KILLED_EVERY == 0:
            os.kill(os.getpid(), signal.SIGKILL)
    sys.exit()


def start_worker(limits: Limits, url: str, number: int, new_keys: int) -> int:
    if number % FRESH_EVERY == 0:
        command = [sys.executable, __file__, "worker", url, str(number), str(new_keys)]
        return os.posix_spawn(sys.executable, command, os.environ)
    process = os.fork()
    if process == 0:
        work(limits, number, new_keys)
    return process


def recycle(limits: Limits, url: str, workers: int) -> None:
    running: list[tuple[int, int]] = []

    def wait_for_oldest() -> None:
        number, process = running.pop(0)
        status = os.waitstatus_to_exitcode(os.waitpid(process, 0)[1])
        if status != (-signal.SIGKILL if number % KILLED_EVERY == 0 else 0):
            raise RuntimeError(f"worker {number} has ended with {status}")

    last_start = time.monotonic()
    for number in range(1, workers + 1):
        if len(running) == MAX_RUNNING:
            wait_for_oldest()
        now = time.monotonic()
        new_keys = round(NEW_KEYS_PER_S * (now - last_start))
        last_start = now
        running.append((number, start_worker(limits, url, number, new_keys)))
        time.sleep(WORKER_INTERVAL_S)
    while running:
        wait_for_oldest()
    counted, expected = TOTAL - limits.quota.remaining("all"), workers // COUNTED_EVERY
    if counted != expected:
        raise RuntimeError(f"the workers took {expected} permits that never expire, but the store has {counted}")


def crash(failure: threading.ExceptHookArgs) -> None:
    threading.__excepthook__(failure)
    os._exit(1)


def main(role: str, url: str, *numbers: str) -> None:
    limits = Limits(url)
    if role == "worker":
        work(limits, *map(int, numbers))
    limits.quota.ready(DEADLINE_MS / 1000)
    is_over = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: is_over.set())
    threading.excepthook = crash
    busy = threading.Thread(target=keep_busy, args=(limits, is_over), daemon=True)
    busy.start()
    # `Program.start` waits for this line.
    print(os.getpid(), "check", flush=True)
    if role == "master":
        recycle(limits, url, *map(int, numbers))
        print("recycled", flush=True)
    # If another thread receives the signal, Python runs its handler only when this one wakes.
    while busy.is_alive():
        busy.join(0.1)
    limits.require_store_decisions()


if __name__ == "__main__":
    main(*sys.argv[1:])
