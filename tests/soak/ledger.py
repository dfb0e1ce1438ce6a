"""Runs jobs from Python and Node.js through restarts, stalls and failovers, and compares the store with a ledger.

The ledger is an in-memory limiter that gets every write in time. A job starts only while the ledger leaves a quarter of
its limit, so every denial is wrong.
"""

import asyncio
import itertools
import json
import random
import shutil
import signal
import sys
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import postgres
import ratelimit
import redis_server

HERE = Path(__file__).resolve().parent
NODE_MODULES = HERE.parents[1] / "node/test/node_modules"
STORES = ("redis", "postgres")
LANGUAGES = ("python", "node")
MONTH = "10000000/month"
LIMITS = (
    MONTH,
    f"400/second; {MONTH}",
    "sliding 100000/day by hour",
    f"sliding 600/4s; {MONTH}",
    "bucket 1500 + 10/second",
)
CLIENTS, MAX_COST = 5, 80
# A connection that breaks leaves its requests in doubt: one of each client, as many settlements, and a resend.
MAX_IN_DOUBT = (2 * CLIENTS + 1) * MAX_COST
# What a bucket regains between the reading of the store and that of the ledger, or while a request is on its way.
BUCKET_TOLERANCE = 10


class RedisPair:
    """A primary that loses nothing in a restart, and its replica. The workers know only the primary."""

    def __init__(self, running: ExitStack) -> None:
        options = ("--appendonly", "yes", "--appendfsync", "no", "--repl-diskless-sync-delay", "0")
        self.primary = running.enter_context(redis_server.running(*options))
        following = ("--replicaof", "127.0.0.1", str(self.primary.port))
        self.replica = running.enter_context(redis_server.running(*options, *following))
        self.url = self.primary.url

    def signal(self, number: int) -> None:
        self.primary.process.send_signal(number)

    async def restart(self, seconds: float) -> None:
        self.primary.kill()
        await asyncio.sleep(seconds)
        await asyncio.to_thread(self.primary.start)

    async def fail_over(self, seconds: float) -> None:
        """Lets the two swap their roles, and swap them back."""
        await self.hand_over(self.primary)
        await asyncio.sleep(seconds)
        await self.hand_over(self.replica)

    async def hand_over(self, server: redis_server.Server) -> None:
        for command, reply in [("FAILOVER", "OK"), ("ROLE", "slave")]:
            while reply not in await self.run(server, command):
                await asyncio.sleep(0.05)

    async def run(self, server: redis_server.Server, command: str) -> str:
        client = await asyncio.create_subprocess_exec(
            "redis-cli", "-u", server.url, command, stdout=asyncio.subprocess.PIPE
        )
        return (await client.communicate())[0].decode()


class PostgresServer:
    def __init__(self, running: ExitStack) -> None:
        self.server = running.enter_context(postgres.running("fsync=off"))
        self.url = f"{self.server.url}?synchronous_commit=on"

    def signal(self, number: int) -> None:
        self.server.send_signal(number)

    async def restart(self, seconds: float) -> None:
        await asyncio.to_thread(self.server.stop, signal.SIGQUIT)
        await asyncio.sleep(seconds)
        await asyncio.to_thread(self.server.start, "fsync=off")

    async def fail_over(self, seconds: float) -> None:
        """Makes it read-only for a while, like a primary that was demoted."""
        setting = "SET default_transaction_read_only = off; ALTER SYSTEM SET default_transaction_read_only = {};"
        await asyncio.to_thread(self.server.sql, setting.format("on") + "SELECT pg_reload_conf()")
        await asyncio.sleep(seconds)
        await asyncio.to_thread(self.server.sql, setting.format("off") + "SELECT pg_reload_conf()")


class Worker:
    """A process that makes the calls that it is sent, with the default options, and keeps their decisions by number."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self.process, self.numbers = process, itertools.count()
        self.waiting: dict[int, asyncio.Future[dict[str, Any]]] = {}
        self.reader = asyncio.create_task(self.read())

    @classmethod
    async def start(cls, language: str, url: str, folder: Path) -> "Worker":
        if language == "node":
            (folder / "node_modules").symlink_to(NODE_MODULES)
            command = ["node", str(shutil.copy(HERE / "ledger_worker.mjs", folder))]
        else:
            command = [sys.executable, str(HERE / "ledger_worker.py")]
        pipe = asyncio.subprocess.PIPE
        with (folder / "warnings.log").open("a") as log:
            return cls(
                await asyncio.create_subprocess_exec(*command, url, *LIMITS, stdin=pipe, stdout=pipe, stderr=log)
            )

    async def read(self) -> None:
        assert self.process.stdout
        async for line in self.process.stdout:
            reply = json.loads(line)
            self.waiting.pop(reply["number"]).set_result(reply)

    async def call(self, verb: str, limit: int, key: str, cost: int, of: int | None = None) -> dict[str, Any]:
        assert self.process.stdin
        number = next(self.numbers)
        self.waiting[number] = asyncio.get_running_loop().create_future()
        self.process.stdin.write(json.dumps([number, verb, limit, key, cost, of]).encode() + b"\n")
        return await asyncio.wait_for(self.waiting[number], 60)

    async def end(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()
        await asyncio.wait_for(self.process.wait(), 30)


class Jobs:
    def __init__(self, worker: Worker) -> None:
        self.worker = worker
        self.ledgers = [ratelimit.Limiter(limit) for limit in LIMITS]
        self.keys: set[tuple[int, str]] = set()
        self.counts: Counter[str] = Counter()

    async def run_client(self, name: int, dice: random.Random, until: float) -> None:
        endings = []
        while time.time() < until:
            await asyncio.sleep(0.02)
            limit, key = dice.randrange(len(LIMITS)), f"{name}-{dice.randrange(3)}"
            verb, cost = dice.choice(["check", "check", "charge"]), dice.randint(5, 60)
            true_cost, seconds = dice.choice([None, dice.randint(1, MAX_COST), cost]), min(4, dice.expovariate(1.5))
            if any(usage.remaining < usage.limit / 4 + cost for usage in self.ledgers[limit].usage(key)):
                continue
            reply = await self.worker.call(verb, limit, key, cost)
            self.keys.add((limit, key))
            self.counts.update(jobs=1, degraded=reply["degraded"], denied=not reply["allowed"])
            if reply["allowed"]:
                entry = self.ledgers[limit].charge(key, cost)
                endings.append(asyncio.create_task(self.end(limit, key, reply["number"], entry, true_cost, seconds)))
        await asyncio.gather(*endings)

    async def end(
        self, limit: int, key: str, of: int, entry: ratelimit.Decision, cost: int | None, seconds: float
    ) -> None:
        """Settles a job, or refunds it if it has no cost."""
        await asyncio.sleep(seconds)
        self.ledgers[limit].settle(key, entry, cost or 0)
        await self.worker.call("refund" if cost is None else "settle", limit, key, cost or 0, of)

    def compare(self, url: str) -> None:
        readers = [
            ratelimit.shared(it, name=f"limit-{index}", store=url, deadline_ms=60_000)
            for index, it in enumerate(LIMITS)
        ]
        for limit, key in self.keys:
            stored, true = readers[limit].usage(key)[-1].used, self.ledgers[limit].usage(key)[-1].used
            if "bucket" in LIMITS[limit]:
                self.counts.update(
                    true=true, over=max(0, stored - true - BUCKET_TOLERANCE), forgiven=max(0, true - stored)
                )
            else:
                self.counts.update(true=true, over=max(0, stored - true), under=max(0, true - stored))


async def disturb(server: RedisPair | PostgresServer, dice: random.Random, until: float) -> Counter[str]:
    faults: Counter[str] = Counter()
    for fault in itertools.cycle(dice.sample(["restart", "stall", "failover"], 3)):
        pause, seconds = dice.uniform(1, 4), dice.choice([0.7, 2, 4])
        if time.time() + pause + seconds > until:
            break
        await asyncio.sleep(pause)
        faults[fault] += 1
        if fault == "stall":
            server.signal(signal.SIGSTOP)
            await asyncio.sleep(seconds)
            server.signal(signal.SIGCONT)
        else:
            await (server.restart if fault == "restart" else server.fail_over)(seconds)
    return faults


async def trial(store: str, language: str, folder: Path, seed: int, seconds: int) -> bool:
    """Prints the result for one store and language, and returns whether it is within the bounds."""
    folder.mkdir()
    with ExitStack() as running:
        server = RedisPair(running) if store == "redis" else PostgresServer(running)
        worker = await Worker.start(language, server.url, folder)
        await worker.call("ready", 0, "", 0)
        jobs, until = Jobs(worker), time.time() + seconds
        clients = [jobs.run_client(name, random.Random(f"{seed} {name}"), until) for name in range(CLIENTS)]
        running_jobs = asyncio.gather(*clients)
        faults = await disturb(server, random.Random(seed), until)
        await running_jobs
        # The exit sends what is left.
        await worker.end()
        jobs.compare(server.url)
    counts = jobs.counts
    in_doubt = MAX_IN_DOUBT * (faults["restart"] + faults["failover"])
    has_passed = counts["degraded"] > 0 and counts["denied"] == 0 and counts["over"] + counts["under"] <= in_doubt
    print(f"{store} from {language}: {faults.total()} faults, {counts['jobs']} jobs, {counts['degraded']} degraded")
    print(f"  {counts['true']} true permits, {counts['over']} overcharged, {counts['under']} undercharged,", end=" ")
    print(f"{counts['forgiven']} forgiven by buckets, {counts['denied']} wrong denials")
    if not has_passed:
        print(f"  BROKEN some jobs must be degraded and none denied, and at most {in_doubt} permits can be in doubt")
    return has_passed
