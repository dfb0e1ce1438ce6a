"""Restarts, stalls and fails over the stores of the ledger's trials."""

import asyncio
import itertools
import random
import signal
import time
from collections import Counter
from contextlib import ExitStack

import postgres
import redis_server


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
