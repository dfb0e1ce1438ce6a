"""Python, Node.js and C workers share the places of one concurrency limit, while some are killed: `run.py [STORE...]`.

A worker takes `URL PLACES LEASE_MS DEADLINE_MS`, prints `ready`, and then loops: it acquires a place, prints `running`,
reads a line and releases. It exits at the end of its input. So this process knows which jobs run without comparing
clocks. Workers fail closed, because the local fallback may exceed the limit.

In stores with lease IDs, Python and Node.js then renew and release each other's reservations.
"""

import json
import os
import random
import select
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from subprocess import PIPE

import ratelimit

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import postgres
import redis_server

HERE = Path(__file__).resolve().parent
NPM_PROJECT = HERE.parents[1] / "node/test"
PREFIX = Path(os.environ["RATELIMIT_PREFIX"])
C_WORKER = f"{os.environ['CARGO_TARGET_DIR']}/lease-worker"
COMMANDS = {"Python": [sys.executable, f"{HERE}/worker.py"], "Node.js": ["node", f"{HERE}/worker.mjs"], "C": [C_WORKER]}
STORES: dict[str, Callable[[ExitStack], str]] = {
    "redis": lambda stack: stack.enter_context(redis_server.running()).url,
    "file": lambda stack: f"file://{stack.enter_context(tempfile.TemporaryDirectory())}/limits",
    "postgres": lambda stack: stack.enter_context(postgres.running("fsync=off")).url,
}
PLACES = 5
# A lease is renewed after a third of this time, so it outlasts a stall of over 2 seconds.
LEASE_MS = 3600
DEADLINE_MS = 60_000
DICE = random.Random(os.environ.get("RATELIMIT_SEED", "0"))


class Worker:
    def __init__(self, language: str, url: str, stack: ExitStack) -> None:
        command = [*COMMANDS[language], url, str(PLACES), str(LEASE_MS), str(DEADLINE_MS)]
        process = stack.enter_context(subprocess.Popen(command, cwd=NPM_PROJECT, stdin=PIPE, stdout=PIPE, bufsize=0))
        stack.callback(process.kill)
        assert process.stdin and process.stdout
        self.language, self.process, self.input, self.output = language, process, process.stdin, process.stdout
        self.is_ready = self.has_run = False
        self.job_ends_s: float | None = None

    def fileno(self) -> int:
        return self.output.fileno()

    def read(self) -> None:
        line = self.output.readline()
        assert line, f"a {self.language} worker has exited"
        self.is_ready = True
        if line == b"running\n":
            self.has_run, self.job_ends_s = True, time.monotonic() + DICE.uniform(0.2, 0.5)

    def end_job_if_due(self) -> None:
        if self.job_ends_s is not None and time.monotonic() >= self.job_ends_s:
            self.job_ends_s = None
            self.input.write(b"\n")


def running(workers: list[Worker]) -> list[Worker]:
    return [worker for worker in workers if worker.job_ends_s is not None]


def watch(workers: list[Worker], goal: str, is_reached: Callable[[], bool], *, ends_jobs: bool = False) -> None:
    give_up_s = time.monotonic() + 60
    while not is_reached():
        assert time.monotonic() < give_up_s, f"not within a minute: {goal}"
        for worker in select.select(workers, [], [], 0.01)[0]:
            worker.read()
        assert len(running(workers)) <= PLACES, f"too many jobs run, before {goal}"
        for worker in workers if ends_jobs else []:
            worker.end_job_if_due()


def fill(workers: list[Worker]) -> None:
    watch(workers, "all workers are ready", lambda: all(worker.is_ready for worker in workers))
    watch(workers, "all places are used", lambda: len(running(workers)) == PLACES)


def run_long_jobs_then_take_turns(workers: list[Worker]) -> None:
    fill(workers)
    end_s = time.monotonic() + 1.25 * LEASE_MS / 1000
    watch(workers, "jobs outlast their lease", lambda: time.monotonic() > end_s)
    watch(workers, "every worker gets a place", lambda: all(worker.has_run for worker in workers), ends_jobs=True)


def hand_over(url: str) -> None:
    # The last one is a lone surrogate, which has no UTF-8.
    ids, key, lease_ms = ["run-1", "", "é\0🙂", "\ud800"], ("team", 7), 3_600_000
    runs = ratelimit.Concurrency(len(ids), name="runs", store=url, lease_ms=lease_ms, deadline_ms=DEADLINE_MS)

    def in_node(method: str, given: list[str]) -> object:
        command = ["node", f"{HERE}/reservations.mjs", url, str(len(ids)), str(lease_ms), method, json.dumps(given)]
        return json.loads(subprocess.run(command, cwd=NPM_PROJECT, stdout=PIPE, check=True, timeout=120).stdout)

    assert all(runs.reserve(key, id=each) for each in ids)
    assert in_node("reserve", [*ids, "another"]) == [True] * len(ids) + [False]
    assert in_node("release", ids) == [True] * len(ids)
    assert runs.in_flight(key) == 0

    assert in_node("reserve", ids) == [True] * len(ids)
    assert [runs.release(key, id=each) and runs.in_flight(key) for each in ids] == [3, 2, 1, 0]


def share(store: str) -> None:
    with ExitStack() as stack:
        url = STORES[store](stack)
        workers = [Worker(language, url, stack) for language in 2 * list(COMMANDS)]
        run_long_jobs_then_take_turns(workers)

        fill(workers)
        for language in COMMANDS:
            killed = next(worker for worker in running(workers) if worker.language == language)
            killed.process.kill()
            workers[workers.index(killed)] = Worker(language, url, stack)
        run_long_jobs_then_take_turns(workers)

        for worker in workers:
            worker.input.close()
        assert [worker.process.wait(60) for worker in workers] == [0] * len(workers)
        jobs = ratelimit.Concurrency(PLACES, name="jobs", store=url, lease_ms=LEASE_MS, deadline_ms=DEADLINE_MS)
        # Without a timeout, so a place that was left to expire fails the test.
        for _ in range(PLACES):
            stack.enter_context(jobs.hold("ada"))
        if store != "file":
            hand_over(url)
    print(f"{store}: ok", flush=True)


def main() -> None:
    library = [f"-I{PREFIX}/include", f"-L{PREFIX}/lib", "-lratelimit", f"-Wl,-rpath,{PREFIX}/lib"]
    subprocess.run(["cc", "-Wall", "-Wextra", "-Werror", f"{HERE}/worker.c", *library, "-o", C_WORKER], check=True)
    with ThreadPoolExecutor(len(STORES)) as pool:
        passed = len(list(pool.map(share, sys.argv[1:] or STORES)))
    print(f"leases: {passed} passed, 0 failed")


if __name__ == "__main__":
    main()
