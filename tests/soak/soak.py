"""Runs processes with default options on each store, while they and their servers are paused, killed and restarted.

It compares the permits with the bounds of the manual, and checks that memory, threads and descriptors stay level.
Then it compares the cost of jobs in Redis and PostgreSQL with a ledger, for as long, also through users' Redis clients.
Then it recycles a thousand workers through each shared store, which takes six minutes, and checks the store's size too.
It needs Linux, redis-server, PostgreSQL, and the Python and npm packages.
"""

import argparse
import asyncio
import random
import shutil
import signal
import sys
import tempfile
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

import bounds
from programs import Program

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import ledger
import postgres
import recycling
import redis_server
from ports import free_port

STORES = ("memory", "folder", "redis", "postgres", "cluster")
WORKERS = 3
# For each store: the faults after which it may count as failed, and those that may add one limit to a window.
MAY_FAIL = {
    "memory": (),
    "folder": ("pause worker",),
    "redis": ("pause server", "kill server", "end server"),
    "postgres": ("pause server", "kill server", "end server"),
    "cluster": ("pause worker", "kill worker"),
}
MAY_ADD = {"memory": (), "folder": (), "redis": (), "postgres": (), "cluster": ("pause worker", "kill worker")}


class Redis(Program):
    """It writes each change to its file before it answers, so a restart must cost no count."""

    def __init__(self, folder: Path) -> None:
        super().__init__("server", folder, [])
        options = ["--appendonly", "yes", "--appendfsync", "no", "--auto-aof-rewrite-min-size", "256kb"]
        self.server = redis_server.Server(folder, *options)
        self.process = self.server.process

    async def start(self) -> None:
        if self.process.poll() is not None:
            await asyncio.to_thread(self.server.start)
            self.process = self.server.process


class Postgres(Program):
    """The workers commit synchronously, so a crash must cost no count."""

    def __init__(self, folder: Path, server: postgres.Server) -> None:
        super().__init__("server", folder, [])
        self.server = server

    async def start(self) -> None:
        if not self.server.process or self.server.process.poll() is not None:
            await asyncio.to_thread(self.server.start, "fsync=off")
        assert self.server.process
        self.process = self.server.process

    def send_signal(self, number: int) -> None:
        self.server.send_signal(number)

    def kill(self) -> None:
        self.server.stop(signal.SIGQUIT)
        (self.folder / "server.log").write_text(self.server.log())

    async def end(self) -> None:
        await asyncio.to_thread(self.server.stop, signal.SIGINT)
        self.expect(0)


def programs_of(store: str, folder: Path, running: ExitStack) -> list[Program]:
    servers: list[Program] = []
    if store == "memory":
        addresses = ["memory://"]
    elif store == "folder":
        addresses = [(folder / "limits").as_uri()] * WORKERS
    elif store == "redis":
        redis = Redis(folder)
        servers, addresses = [redis], [redis.server.url] * WORKERS
    elif store == "postgres":
        server = running.enter_context(postgres.running("fsync=off"))
        servers, addresses = [Postgres(folder, server)], [f"{server.url}?synchronous_commit=on"] * WORKERS
    else:
        members = [f"127.0.0.1:{free_port()}" for _ in range(WORKERS)]
        addresses = [f"cluster://{','.join(members)}?listen={member}" for member in members]
    worker = str(Path(__file__).resolve().with_name("worker.py"))
    return servers + [Program("worker", folder, [sys.executable, worker, address]) for address in addresses]


async def disturb(store: str, programs: list[Program], dice: random.Random, until: float) -> list[bounds.Fault]:
    faults = []
    while time.time() < until:
        [program] = dice.choices(programs, [WORKERS if program.role == "server" else 1 for program in programs])
        # The last worker is the one that is measured, so it lives through the whole run.
        action = "pause" if program is programs[-1] else dice.choice(["pause", "kill", "end"])
        name, process, began = f"{action} {program.role}", program.process.pid, time.time()
        await program.suffer(action, dice.choice([0.2, 0.7, 1.5, 1.5, 4, 4, 12]))
        faults.append(bounds.Fault(process, began, time.time(), name in MAY_FAIL[store], name in MAY_ADD[store]))
        with (program.folder / "faults.log").open("a") as log:
            print(f"{began:.1f} to {time.time():.1f}: {name} {process}", file=log)
        await asyncio.sleep(bounds.RECOVERY_S + dice.uniform(1, 6))
    return faults


async def measure(program: Program, until: float) -> dict[str, list[int]]:
    samples = []
    while time.time() < until:
        samples.append(program.resources())
        await asyncio.sleep(0.5)
    return {name: [sample[index] for sample in samples] for index, name in enumerate(bounds.GROWTH)}


async def soak(store: str, folder: Path, seed: int, seconds: int) -> bool:
    """Prints the result for one store, and returns whether all bounds held."""
    folder.mkdir()
    with ExitStack() as running:
        programs = programs_of(store, folder, running)
        for program in programs:
            running.callback(program.kill)
            await program.start()
        dice, until = random.Random(f"{seed} {store}"), time.time() + seconds
        faults, samples = await asyncio.gather(disturb(store, programs, dice, until), measure(programs[-1], until))
        for program in reversed(programs):
            await program.end()
    calls = [bounds.Call.read(line) for line in (folder / "worker.log").read_text().splitlines()]
    broken = [*bounds.permits(calls, faults), *bounds.failures(calls, faults), *bounds.growth(samples)]
    granted = Counter(call.decider for call in calls if call.allowed)
    print(f"{store}: {len(faults)} faults, {len(calls)} calls, {len(broken)} bounds broken")
    print(f"  permits: {granted['store']} by the store, {granted['busy']} while busy, {granted['failed']} while failed")
    print("  " + ", ".join("{}: {:.0f} to {:.0f}".format(name, *bounds.levels(samples[name])) for name in samples))
    for text in broken[:10]:
        print(f"  BROKEN {text}")
    return not broken


async def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=120, help="how long the faults go on (default: 120)")
    parser.add_argument("--seed", type=int, default=1, help="chooses the faults and jobs (default: 1)")
    parser.add_argument("--store", choices=STORES, action="append", help="only this store (default: all)")
    parser.add_argument("--workers", type=int, default=1000, help="how many are recycled (default: 1000)")
    parser.add_argument("--only", choices=("faults", "ledger", "recycling"), help="only this part (default: all)")
    parser.add_argument("--trial", choices=ledger.TRIALS, action="append", help="only this trial of the ledger")
    arguments = parser.parse_args()
    stores = arguments.store or STORES
    trials = [name for name in ledger.TRIALS if name in (arguments.trial or ledger.TRIALS)]
    trials = [name for name in trials if ledger.TRIALS[name].store in stores]
    if arguments.trial:
        if arguments.only not in (None, "ledger"):
            parser.error(f"--trial is for the ledger, but --only is {arguments.only}")
        arguments.only = "ledger"
    if arguments.seconds < 60:
        parser.error(f"--seconds is {arguments.seconds}, must be at least 60")
    if arguments.workers < 1000:
        parser.error(f"--workers is {arguments.workers}, must be at least 1000")
    if arguments.only == "recycling" and arguments.store == ["memory"]:
        parser.error("workers do not share memory, so choose another --store")
    if arguments.only == "ledger" and not trials:
        parser.error("--store leaves no trial of the ledger, which needs redis or postgres")
    folder = Path(tempfile.mkdtemp(prefix="ratelimit-soak-"))
    print(f"After a failure the logs stay in {folder}")
    results = []
    if arguments.only in (None, "faults"):
        print(f"Faults for {arguments.seconds} s with seed {arguments.seed}", flush=True)
        runs = [soak(store, folder / store, arguments.seed, arguments.seconds) for store in stores]
        results += await asyncio.gather(*runs)
    if arguments.only in (None, "ledger") and trials:
        print(f"Jobs against a ledger for {arguments.seconds} s with seed {arguments.seed}", flush=True)
        results.append(await ledger.run(trials, folder, arguments.seed, arguments.seconds))
    if arguments.only in (None, "recycling"):
        print(f"Recycling {arguments.workers} workers", flush=True)
        shared = [store for store in stores if store in recycling.STORES]
        runs = [recycling.recycle(store, folder / f"{store}-recycling", arguments.workers) for store in shared]
        results += await asyncio.gather(*runs)
    if not all(results):
        return 1
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(asyncio.run(main()))
