"""Starts the worker of a trial with its client, and passes calls to it."""

import asyncio
import itertools
import json
import shutil
import sys
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from ledger_limits import LIMITS

HERE = Path(__file__).resolve().parent
NODE_MODULES = HERE.parents[1] / "node/test/node_modules"


@dataclass(frozen=True)
class Client:
    """How a worker reaches its store. Every client has its default options."""

    store: Literal["redis", "postgres"]
    language: Literal["python", "node"]
    library: Literal["built-in", "ioredis", "node-redis", "redis-py"] = "built-in"
    uses_unix_socket: bool = False

    @property
    def waits_silently(self) -> bool:
        """Whether it holds commands while it reconnects: in an offline queue, or between redis-py's ten retries."""
        return self.library != "built-in"

    @property
    def repeats_commands(self) -> bool:
        """Whether it sends a command again if the reply is lost."""
        return self.library in ("ioredis", "redis-py")


@dataclass(frozen=True)
class Reply:
    """The result of a call. The worker takes the times, because it can lag behind its input."""

    number: int
    began_s: float
    ended_s: float
    allowed: bool = True
    degraded: bool = False


class Worker:
    """A process that makes the calls that it is sent, with the default options, and keeps their decisions by number."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self.process, self.numbers = process, itertools.count()
        self.waiting: dict[int, asyncio.Future[Reply]] = {}
        self.reader = asyncio.create_task(self.read())

    @classmethod
    async def start(cls, client: Client, url: str, folder: Path, running: ExitStack) -> "Worker":
        if client.language == "node":
            (folder / "node_modules").symlink_to(NODE_MODULES)
            command = ["node", str(shutil.copy(HERE / "ledger_worker.mjs", folder))]
        else:
            command = [sys.executable, str(HERE / "ledger_worker.py")]
        command += [client.library, url, *(limit.policy for limit in LIMITS)]
        pipe = asyncio.subprocess.PIPE
        with (folder / "warnings.log").open("a") as log:
            worker = cls(await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe, stderr=log))
        running.callback(worker.kill)
        return worker

    async def read(self) -> None:
        assert self.process.stdout
        async for line in self.process.stdout:
            reply = Reply(**json.loads(line))
            self.waiting.pop(reply.number).set_result(reply)

    async def call(self, verb: str, limit: int, key: str = "", cost: int = 0, of: int | None = None) -> Reply:
        assert self.process.stdin
        number = next(self.numbers)
        self.waiting[number] = asyncio.get_running_loop().create_future()
        self.process.stdin.write(json.dumps([number, verb, limit, key, cost, of]).encode() + b"\n")
        return await asyncio.wait_for(self.waiting[number], 90)

    async def end(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()
        status = await asyncio.wait_for(self.process.wait(), 90)
        if status != 0:
            raise ChildProcessError(f"the worker has exited with status {status}")

    def kill(self) -> None:
        if self.process.returncode is None:
            self.process.kill()
