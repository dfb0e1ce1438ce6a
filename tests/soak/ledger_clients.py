"""Starts the worker of a trial, and passes calls to it."""

import asyncio
import itertools
import json
import shutil
import sys
from pathlib import Path
from typing import Any

from ledger_limits import LIMITS

HERE = Path(__file__).resolve().parent
NODE_MODULES = HERE.parents[1] / "node/test/node_modules"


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
