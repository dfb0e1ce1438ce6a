"""Runs jobs until it reads a line, and exits when its input ends. See ../test_store_restarts.py."""

import logging
import sys
import threading
import time
from collections import deque
from concurrent.futures import ThreadPoolExecutor

import ratelimit

URL, LOOPS, OPEN_JOBS = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
logging.getLogger("ratelimit").addHandler(logging.NullHandler())
tokens = ratelimit.shared("sliding 100000/day by hour", name="tokens", store=URL)
tokens.ready(60)
has_ended = threading.Event()


def settle(key, estimate, cost):
    tokens.settle(key, estimate, cost)
    sys.stdout.write(f"{key} {estimate.decided_by} {cost}\n")
    sys.stdout.flush()


def run(loop):
    jobs, count = deque(), 0
    while not has_ended.is_set():
        key, count = f"{loop}-{count}", count + 1
        jobs.append((key, tokens.check(key, cost=1000), 10 if count % 2 else 1500))
        if len(jobs) > OPEN_JOBS:
            settle(*jobs.popleft())
        time.sleep(0.02)
    for job in jobs:
        settle(*job)


with ThreadPoolExecutor(LOOPS) as pool:
    loops = pool.map(run, range(LOOPS))
    sys.stdin.readline()
    has_ended.set()
    list(loops)
print("done", flush=True)
sys.stdin.read()
