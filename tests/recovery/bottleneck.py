"""A store's capacity. Timers set it, so it is the same on every machine."""

import asyncio
import time


async def sleep_until(time_s: float) -> None:
    remaining_s = time_s - time.monotonic()
    if remaining_s > 0:
        await asyncio.sleep(remaining_s)


class Bottleneck:
    """One FIFO queue for all connections. Like a real server, it also serves commands whose callers have left."""

    def __init__(self, commands_per_s: float) -> None:
        self.commands_per_s = commands_per_s
        self.commands = 0
        self.bytes = 0
        self._idle_at_s = 0.0
        self._stalled_until_s = 0.0

    def enqueue(self, message: bytes, commands: int | None) -> float:
        """Returns the monotonic time at which a message has been served. With `None`, it bypasses the queue."""
        self.bytes += len(message)
        earliest_s = max(time.monotonic(), self._stalled_until_s)
        if commands is None:
            return earliest_s
        self.commands += commands
        self._idle_at_s = max(self._idle_at_s, earliest_s) + commands / self.commands_per_s
        return self._idle_at_s

    def stall(self, length_s: float) -> None:
        self._stalled_until_s = time.monotonic() + length_s

    def backlog_s(self) -> float:
        return max(0, self._idle_at_s - time.monotonic())
