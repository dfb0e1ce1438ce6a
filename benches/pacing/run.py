"""Measures the official SDKs of OpenAI and Anthropic, paced and plain, against a mock API: `run.py [SECONDS]`.

It starts Redis and the mocks on loopback, prints a table, and fails if a paced client misses a target. Run it with the
Python of the tests, after `RELEASE=yes python3 scripts/run.py
build-venv-all build-wheel build-npm build-packaging`.
benches/README.md gives the range of each column.
"""

import itertools
import os
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from mock_api import MockApi

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import redis_server

HERE = Path(__file__).parent
CLIENTS = {"Python": [sys.executable, str(HERE / "client.py")], "JavaScript": ["node", str(HERE / "client.mjs")]}
PROCESSES = 2
# Limits per minute, by the one that binds. A call takes 200 tokens on average.
LIMITS = {"requests": {"requests": 500, "tokens": 200_000}, "tokens": {"requests": 5000, "tokens": 200_000}}
ROWS = list(itertools.product(("openai", "anthropic"), CLIENTS, LIMITS))


class Result(NamedTuple):
    used: float
    """The share of the API's capacity."""
    denied: float
    """The share of 429s among the responses."""
    failed: float
    """The share of calls that raised an error."""

    def __str__(self) -> str:
        return f"{self.used:.0%} | {self.denied:.1%} | {self.failed:.1%}"


def measure(seconds: float, *store: str) -> list[Result]:
    """Runs all rows at once, each against its own mock. With a store, the clients are paced."""
    environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    # Without bytecode, each client would compile its SDK for several seconds.
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    with ExitStack() as stack:
        runs = []
        for vendor, language, unit in ROWS:
            api = stack.enter_context(MockApi(vendor, LIMITS[unit]))
            threading.Thread(target=api.serve_forever, args=[0.05], daemon=True).start()
            stack.callback(api.shutdown)
            command = [*CLIENTS[language], vendor, api.url, *store]
            options = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0, "env": environment}
            clients = [stack.enter_context(subprocess.Popen(command, **options)) for _ in range(PROCESSES)]
            runs.append((api, api.buckets[unit], clients))
        if not all(client.stdout.readline() for *_, clients in runs for client in clients):
            sys.exit("a client did not start")

        def run(index: int) -> Result:
            api, bucket, clients = runs[index]
            # Staggered, or the rows' bursts after each pause would compete for the CPU.
            time.sleep(index * 0.75)
            start = api.refilled_at = time.monotonic()
            for client in clients:
                client.stdin.write(b"start\n")
            time.sleep(seconds)
            used, statuses = bucket.used / (bucket.limit * (time.monotonic() - start) / 60), list(api.statuses)
            for client in clients:
                client.stdin.close()
            failed = sum(int(client.stdout.read()) for client in clients)
            return Result(used, statuses.count(429) / len(statuses), failed / (failed + statuses.count(200)))

        with ThreadPoolExecutor(len(runs)) as pool:
            return list(pool.map(run, range(len(runs))))


def main(seconds: int) -> None:
    load = os.getloadavg()[0]
    with redis_server.running() as redis:
        paced = measure(seconds, redis.url)
    plain = measure(seconds / 4)
    print("| SDK | limit | capacity used | 429s | failed calls | plain: capacity used | 429s | failed calls |")
    print("|---|---|--:|--:|--:|--:|--:|--:|")
    for (vendor, language, unit), ours, theirs in zip(ROWS, paced, plain, strict=True):
        print(f"| `{vendor}`, {language} | {unit} | {ours} | {theirs} |")
    print(f"\nLoad average at the start: {load:.1f}")
    if any(result.used < 0.9 or result.denied >= 0.05 or result.failed for result in paced):
        sys.exit("a paced client used under 90% of the capacity, got 5% of 429s or more, or failed a call")


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 120)
