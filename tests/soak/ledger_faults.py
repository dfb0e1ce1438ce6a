"""Restarts, stalls and fails over the stores of the ledger's trials."""

import asyncio
import itertools
import random
import signal
import time
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path

import postgres
import redis_server

# Each round has all of these once, with one of the lengths in seconds. A long restart outlasts the 10 seconds for which
# the limiter reads a late reply, and the retries of redis-py. A stall ends before redis-py's timeout of 5 seconds.
ROUND = (("restart", (0.7, 2, 4)), ("restart", (11, 13, 15)), ("stall", (0.7, 2, 4)), ("failover", (0.7, 2, 4)))
MIN_PAUSE_S, MAX_PAUSE_S = 1, 4


@dataclass(frozen=True)
class Crash:
    """The time in which a server's connections broke."""

    began_s: float
    ended_s: float


class RedisPair:
    """A primary that loses nothing in a restart, and its replica. The workers know only the primary."""

    def __init__(self, running: ExitStack, folder: Path) -> None:
        self.socket = folder / "redis.sock"
        options = ("--appendonly", "yes", "--appendfsync", "no", "--repl-diskless-sync-delay", "0")
        self.primary = running.enter_context(redis_server.running(*options, "--unixsocket", str(self.socket)))
        following = ("--replicaof", "127.0.0.1", str(self.primary.port))
        self.replica = running.enter_context(redis_server.running(*options, *following))
        self.url = self.primary.url

    def signal(self, number: int) -> None:
        self.primary.process.send_signal(number)

    async def crash(self) -> None:
        self.primary.kill()
        # As after a shutdown or in a new container. Clients have another error for this than for a refused connection.
        self.socket.unlink()

    async def start(self) -> None:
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
        reader, writer = await asyncio.open_connection("127.0.0.1", server.port)
        with closing(writer):
            writer.write(f"{command}\r\n".encode())
            return (await reader.read(4096)).decode()


class PostgresServer:
    def __init__(self, running: ExitStack) -> None:
        self.server = running.enter_context(postgres.running("fsync=off"))
        self.url = f"{self.server.url}?synchronous_commit=on"

    def signal(self, number: int) -> None:
        self.server.send_signal(number)

    async def crash(self) -> None:
        await asyncio.to_thread(self.server.stop, signal.SIGQUIT)

    async def start(self) -> None:
        await asyncio.to_thread(self.server.start, "fsync=off")

    async def fail_over(self, seconds: float) -> None:
        """Makes it read-only for a while, like a primary that was demoted."""
        setting = "SET default_transaction_read_only = off; ALTER SYSTEM SET default_transaction_read_only = {};"
        await asyncio.to_thread(self.server.sql, setting.format("on") + "SELECT pg_reload_conf()")
        await asyncio.sleep(seconds)
        await asyncio.to_thread(self.server.sql, setting.format("off") + "SELECT pg_reload_conf()")


async def disturb(server: RedisPair | PostgresServer, dice: random.Random, seconds: int) -> list[Crash]:
    """Causes the faults that fit into `seconds`, which depend only on the seed. A whole round fits into 43 seconds."""
    crashes = []
    began_s, planned_s = time.time(), 0.0
    for fault, lengths_s in itertools.cycle(dice.sample(ROUND, len(ROUND))):
        starts_s = planned_s + dice.uniform(MIN_PAUSE_S, MAX_PAUSE_S)
        length_s = dice.choice(lengths_s)
        planned_s = starts_s + length_s
        if planned_s > seconds:
            break
        await asyncio.sleep(max(MIN_PAUSE_S, began_s + starts_s - time.time()))
        if fault == "restart":
            crashed_s = time.time()
            await server.crash()
            crashes.append(Crash(crashed_s, time.time()))
            await asyncio.sleep(length_s)
            await server.start()
        elif fault == "stall":
            server.signal(signal.SIGSTOP)
            await asyncio.sleep(length_s)
            server.signal(signal.SIGCONT)
        else:
            await server.fail_over(length_s)
    return crashes
