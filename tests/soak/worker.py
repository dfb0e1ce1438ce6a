"""One process of a soak run: worker.py ADDRESS. It calls with default options, and prints a line for each decision."""

import itertools
import logging
import os
import signal
import sys
import threading
import time
from collections.abc import Callable

import ratelimit
from bounds import LIMIT, WAIT_S, WINDOW_S

PAUSE_S = 0.05
address = sys.argv[1]
is_over = threading.Event()


def repeat(name: str, call: Callable[[ratelimit.SharedLimiter], ratelimit.Decision]) -> None:
    limiter = ratelimit.shared(f"{LIMIT}/{WINDOW_S}s", name=name, store=address)
    while not is_over.wait(PAUSE_S):
        before, began = limiter.stats(), time.time()
        decision = call(limiter)
        ended, after = time.time(), limiter.stats()
        # A cluster that misses a process marks all decisions as degraded, so only the counts tell who has decided.
        is_busy, has_failed = after.busy > before.busy, after.failed > before.failed
        decider = "failed" if has_failed else "busy" if is_busy else "store"
        os.write(1, f"{os.getpid()} {name} {began} {ended} {decision.at_ms} {decision.allowed} {decider}\n".encode())


def churn() -> None:
    """Makes keys and handles that are used once, so that whatever keeps them shows as memory."""
    for number in itertools.takewhile(lambda _: not is_over.wait(PAUSE_S), itertools.count()):
        limiter = ratelimit.shared("sliding 2/s; bucket 3 + 3/s", name="churn", store=address)
        key = f"{os.getpid()} {number}"
        limiter.refund(key, limiter.check(key))
        limiter.check_many([key] * 3)


def crash(failure: threading.ExceptHookArgs) -> None:
    threading.__excepthook__(failure)
    os._exit(1)


logging.basicConfig(format="%(created).1f %(process)d %(message)s", level=logging.INFO)
signal.signal(signal.SIGTERM, lambda *_: is_over.set())
threading.excepthook = crash
threads = [
    threading.Thread(target=repeat, args=("check", lambda limiter: limiter.check("ada"))),
    threading.Thread(target=repeat, args=("consume", lambda limiter: limiter.consume("ada", timeout=WAIT_S))),
    threading.Thread(target=churn),
]
for thread in threads:
    thread.start()
for thread in threads:
    # If another thread receives the signal, Python runs its handler only when this one wakes.
    while thread.is_alive():
        thread.join(0.1)
