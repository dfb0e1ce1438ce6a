"""A worker of run.py."""

import sys

import ratelimit

store, places, lease_ms, deadline_ms = sys.argv[1:]
jobs = ratelimit.Concurrency(
    int(places), name="jobs", store=store, lease_ms=int(lease_ms), deadline_ms=int(deadline_ms), on_store_error="deny"
)
print("ready", flush=True)
while True:
    with jobs.hold("ada", timeout=120):
        print("running", flush=True)
        if not sys.stdin.readline():
            break
