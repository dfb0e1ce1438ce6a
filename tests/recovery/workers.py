"""Starts the processes that call the limiter. Only they load the packages, so any checkout's can be tested.

A worker takes its settings as JSON, and prints `ready`. For each input line `TAG KEY` it starts a call at once. When
that is decided, it prints `TAG STARTED_UNIX_MS DECIDED_BY ALLOWED`. It exits at the end of its input.
"""

import asyncio
import json
import sys
from asyncio.subprocess import PIPE, Process
from contextlib import AsyncExitStack
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
THIS_CHECKOUT = HERE.parents[1]
START_LIMIT_S = 120
OUTCOMES = ["store", "local", "closed", "open", "split"]


class Report(NamedTuple):
    tag: int
    started_unix_s: float
    outcome: str
    """`store` or `local` for who has decided, `open` or `closed` for a failure, and `split` for a second leader."""


class Worker:
    def __init__(self, process: Process) -> None:
        assert process.stdin and process.stdout
        self._process = process
        self._input = process.stdin
        self._output = process.stdout

    @staticmethod
    async def start(runtime: str, checkout: Path, stack: AsyncExitStack, **settings: object) -> "Worker":
        python = sys.executable if checkout == THIS_CHECKOUT else f"{checkout}/target/python/venv/bin/python"
        command = {
            "python": [python, f"{HERE}/worker/main.py"],
            "node": ["node", f"{HERE}/worker/node.mjs"],
            "workerd": ["node", f"{HERE}/worker/workerd.mjs"],
        }[runtime]
        process = await asyncio.create_subprocess_exec(
            *command, json.dumps(settings), cwd=checkout / "node/test", stdin=PIPE, stdout=PIPE
        )
        worker = Worker(process)
        stack.push_async_callback(worker._stop)
        if await asyncio.wait_for(worker._output.readline(), START_LIMIT_S) != b"ready\n":
            raise RuntimeError("a worker did not start")
        return worker

    def call(self, tag: int, key: str) -> None:
        self._input.write(f"{tag} {key}\n".encode())

    async def next_report(self) -> Report:
        tag, started_ms, outcome, allowed = (await self._output.readuntil()).decode().split()
        if outcome == "nobody":
            outcome = "open" if allowed == "true" else "closed"
        assert outcome in OUTCOMES, outcome
        return Report(int(tag), int(started_ms) / 1000, outcome)

    async def _stop(self) -> None:
        self._input.close()
        await self._process.communicate()
