"""Open-loop traffic: calls start on schedule, whether or not earlier ones have returned."""

import asyncio
import time
from collections import Counter
from dataclasses import dataclass, field

from bottleneck import Bottleneck, sleep_until
from cells import EVENT_START_S, Cell
from workers import Worker

TICKS_PER_S = 25
LAST_REPORT_LIMIT_S = 10


@dataclass
class Second:
    """The calls that started in one second, and what the store was sent in it."""

    calls: int
    outcomes: Counter[str] = field(default_factory=Counter)
    commands: int = 0
    bytes: int = 0
    backlog_s: float = 0
    lag_s: float = 0
    """How long after its scheduled time a worker started a call, at most."""

    @property
    def undecided(self) -> int:
        return self.calls - self.outcomes.total()


class Traffic:
    def __init__(self, cell: Cell, bottleneck: Bottleneck, workers: list[Worker], length_s: int) -> None:
        self._cell = cell
        self._bottleneck = bottleneck
        self._workers = workers
        self._seconds = [Second(cell.calls_in(index)) for index in range(length_s)]
        self._calls = 0
        self._start_s = time.monotonic()
        self._start_unix_s = time.time()

    async def run(self) -> list[Second]:
        tasks = [asyncio.create_task(self._collect(worker)) for worker in self._workers]
        tasks.append(asyncio.create_task(self._send()))
        # A collector ends only if its worker has crashed.
        done, pending = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in pending:
            task.cancel()
        await asyncio.gather(*pending, return_exceptions=True)
        await asyncio.gather(*done)
        return self._seconds

    async def _send(self) -> None:
        for index, second in enumerate(self._seconds):
            if self._cell.event.is_stall and index == EVENT_START_S:
                self._bottleneck.stall(self._cell.event.length_s)
            await self._send_second(index, second)
        give_up_s = time.monotonic() + LAST_REPORT_LIMIT_S
        while any(second.undecided for second in self._seconds) and time.monotonic() < give_up_s:
            await asyncio.sleep(0.05)

    async def _send_second(self, index: int, second: Second) -> None:
        earlier_commands = self._bottleneck.commands
        earlier_bytes = self._bottleneck.bytes
        for number in range(second.calls):
            tick = index * TICKS_PER_S + number * TICKS_PER_S // second.calls
            await sleep_until(self._start_s + tick / TICKS_PER_S)
            # Calls of one key would share a command in PostgreSQL and in a swap store, which raises the capacity.
            key = "hot" if self._cell.store.has_one_key else f"{self._calls:08}"
            self._workers[self._calls % len(self._workers)].call(tick, key)
            self._calls += 1
        await sleep_until(self._start_s + index + 1)
        second.commands = self._bottleneck.commands - earlier_commands
        second.bytes = self._bottleneck.bytes - earlier_bytes
        second.backlog_s = self._bottleneck.backlog_s()

    async def _collect(self, worker: Worker) -> None:
        while True:
            tick, started_unix_s, outcome = await worker.next_report()
            second = self._seconds[tick // TICKS_PER_S]
            second.outcomes[outcome] += 1
            second.lag_s = max(second.lag_s, started_unix_s - self._start_unix_s - tick / TICKS_PER_S)
