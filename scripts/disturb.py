"""Runs a command as an overloaded machine would, to find tests that race a real deadline. Needs Linux."""

import argparse
import os
import random
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path


def children(parent: int) -> list[int]:
    """Returns a process's children, newest first."""
    found: list[int] = []
    with suppress(OSError):
        for thread in os.listdir(f"/proc/{parent}/task"):
            with suppress(OSError):
                found += map(int, Path(f"/proc/{parent}/task/{thread}/children").read_text().split())
    return sorted(found, reverse=True)


def is_stopped(pid: int) -> bool:
    return "\nState:\tT" in Path(f"/proc/{pid}/status").read_text()


@contextmanager
def stopped(root: int) -> Iterator[None]:
    """Stops a process and its descendants. A signal to its group would miss them: each step has its own group."""
    waiting, to_resume = [root], []
    try:
        while waiting:
            pid = waiting.pop(0)
            with suppress(OSError):
                # A server that its test has stopped must stay so.
                if not is_stopped(pid):
                    to_resume.append(pid)
                    os.kill(pid, signal.SIGSTOP)
            waiting += children(pid)
        yield
    finally:
        for pid in reversed(to_resume):
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)


def pause_repeatedly(process: "subprocess.Popen[bytes]", pause_s: float, every_s: float) -> None:
    while True:
        time.sleep(every_s * random.uniform(0.5, 1.5))
        if process.poll() is not None:
            return
        with stopped(process.pid):
            time.sleep(pause_s)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--busy", type=int, default=0, metavar="COUNT", help="run this many busy loops beside it")
    parser.add_argument("--pause", type=float, metavar="SECONDS", help="stop all of its processes for this long")
    parser.add_argument("--every", type=float, default=3, metavar="SECONDS", help="the mean time between pauses (3)")
    parser.add_argument("command", nargs="+", help="the command, after --")
    given = parser.parse_args()
    if given.pause and not os.path.exists("/proc/thread-self/children"):
        parser.error("--pause needs Linux, with /proc/thread-self/children")
    for number in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    with ExitStack() as cleanup:
        for _ in range(given.busy):
            # Linux may share the CPUs by session, where all loops of one session would count as one.
            cleanup.callback(subprocess.Popen([sys.executable, "-c", "while True: pass"], start_new_session=True).kill)
        process = subprocess.Popen(given.command)
        cleanup.callback(process.terminate)
        if given.pause:
            pause_repeatedly(process, given.pause, given.every)
        return process.wait()


if __name__ == "__main__":
    sys.exit(main())
