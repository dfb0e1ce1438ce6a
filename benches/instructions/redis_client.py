"""Sequential calls to Redis: `redis_client.py SOCKET POLICY|lease CALLS`. compare.py has the rules of a workload."""

import socket
import sys
from collections.abc import Callable
from itertools import cycle, islice

from ratelimit import Concurrency, shared

# However slow the server is, no call times out and no lease is renewed.
HOUR_MS = 3_600_000
READY_TIMEOUT_S = 60


def checks(url: str, policy: str) -> Callable[[str], None]:
    limiter = shared(policy, name="api", store=url, deadline_ms=HOUR_MS)
    limiter.ready(timeout=READY_TIMEOUT_S)

    def check(key: str) -> None:
        decision = limiter.check(key)
        assert decision.allowed and not decision.degraded, decision

    return check


def leases(url: str) -> Callable[[str], None]:
    jobs = Concurrency(5, name="jobs", store=url, deadline_ms=HOUR_MS, lease_ms=24 * HOUR_MS)
    jobs.ready(timeout=READY_TIMEOUT_S)

    def acquire_and_release(key: str) -> None:
        with jobs.hold(key) as decision:
            assert not decision.degraded, decision

    return acquire_and_release


def end_round(path: str) -> None:
    with socket.socket(socket.AF_UNIX) as server:
        server.connect(path)
        server.sendall(b"ECHO round\r\n")
        server.recv(64)


def main(path: str, workload: str, calls: int) -> None:
    url = f"unix://{path}"
    call = leases(url) if workload == "lease" else checks(url, workload)
    keys = [f"user:{number:04}" for number in range(100)]
    for _ in range(2):
        for key in islice(cycle(keys), calls):
            call(key)
        end_round(path)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]))
