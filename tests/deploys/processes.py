"""Starts workers, Redis and PostgreSQL, each with a wall clock that the test sets."""

import glob
import json
import os
import subprocess
import sys
import tempfile
import time
import unittest
from contextlib import ExitStack
from datetime import datetime, timezone
from pathlib import Path

import redis

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import redis_server

HERE = Path(__file__).resolve().parent


def seconds(utc):
    return int(datetime.fromisoformat(f"{utc}+00:00").timestamp())


def until(is_done):
    give_up = time.monotonic() + 60
    while not is_done():
        assert time.monotonic() < give_up, "no change after a minute"
        time.sleep(0.01)


class Clock:
    """A wall clock that stands still between its steps. Monotonic clocks keep running."""

    def __init__(self, path, now_s):
        self.path = path
        self.redis_path = path.with_name("redis-clock")
        self.set(now_s)

    def set(self, now_s):
        self.now_s = now_s
        new = self.path.with_suffix(".new")
        new.write_text(f"{datetime.fromtimestamp(now_s, timezone.utc):%Y-%m-%d %H:%M:%S}\n")
        new.chmod(0o644)
        new.replace(self.path)
        redis_server.set_clock(self.redis_path, int(now_s))

    def environment(self):
        return {
            **os.environ,
            "LD_PRELOAD": glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0],
            "FAKETIME_TIMESTAMP_FILE": str(self.path),
            "FAKETIME_NO_CACHE": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
            "FAKETIME_FORCE_MONOTONIC_FIX": "0",
            "TZ": "UTC",
        }


class Worker:
    """Call it with an expression that worker.py evaluates."""

    def __init__(self, process, clock):
        self.process, self.clock, self.warnings = process, clock, []

    def __call__(self, expression):
        print(expression, file=self.process.stdin, flush=True)
        value, self.warnings = json.loads(self.process.stdout.readline())
        return value

    def warned(self, text):
        """Returns how many warnings so far contain a text."""
        self("None")
        return sum(text in warning for warning in self.warnings)

    def stop(self):
        self.process.stdin.close()
        assert self.process.wait() == 0


class Processes(unittest.TestCase):
    """Everything that a test starts is stopped after it."""

    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)
        self.stack = ExitStack()
        self.addCleanup(self.stack.close)

    def clock(self, now_s):
        return Clock(Path(tempfile.mkdtemp(dir=self.directory), "clock"), now_s)

    def start(self, command, clock, **options):
        process = subprocess.Popen(command, cwd=self.directory, env=clock and clock.environment(), **options)
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    def worker(self, clock=None, python=sys.executable):
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        return Worker(self.start([python, HERE / "worker.py"], clock, **pipes), clock)

    def redis(self, clock=None, *options):
        """Returns a client of a new server, and its URL."""
        environment = clock and redis_server.stopped_clock(clock.redis_path)
        running = redis_server.running("--repl-diskless-sync-delay", "0", *options, environment=environment)
        server = self.stack.enter_context(running)
        return self.stack.enter_context(redis.Redis("127.0.0.1", server.port)), server.url

    def postgres(self, clock):
        """Returns the URL of a new server."""
        from postgres import running

        # Under root the server runs as `nobody`, and has to read the clock.
        for directory in (self.directory, clock.path.parent):
            directory.chmod(0o711)
        return self.stack.enter_context(running("fsync=off", environment=clock.environment())).url

    def cluster(self, leader, *followers):
        """Joins workers in a cluster, which each of them has as `store`. No clock may be behind the leader's."""
        address = leader("(store := ratelimit.Cluster.join([], listen='127.0.0.1:0')).address")
        leader("shared('1/second', name='ready', store=store).ready(60)")
        for follower in followers:
            follower(f"(store := ratelimit.Cluster.join([{address!r}], listen='127.0.0.1:0'))")
            follower("shared('1/second', name='ready', store=store).ready(60)")
