"""Checks applications that are ported as the migration guide says, beside a peer without adjustments.

Each starts as the guide's own example, so it has the options that a reader would copy.
"""

import re
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple
from unittest import mock

from ratelimit.testing import ManualClock, clear_limits, use_clock
from traffic import Message, Reply

sys.path.append(str(Path(__file__).resolve().parents[3] / "scripts"))
import manual

GUIDE = manual.page("docs/guides/migrating-python.md")
BEFORE = manual.page("tests/peers/before.md")
SHORT, LONG = "5/minute", "50/hour"
BURST = 60
"""More requests than `LONG` allows."""
PAUSE_MS = 61_000
"""Ends the window of `SHORT`, but not that of `LONG`."""
START_MS = 1_893_456_000_000

Send = Callable[[Message], Reply]
Build = Callable[[], Send]

checked_tokens: list[str] = []


class Port(NamedTuple):
    """An application that limits the path `/port`, before and after its migration."""

    name: str
    before: Build
    after: Build
    checks_tokens: bool = False


def run_example(library: str, fence: str, edits: dict[str, str] | None = None) -> dict[str, Any]:
    """Runs a library's example from before its migration (`py`) or after it (`python`), and returns its names."""
    page = BEFORE if fence == "py" else GUIDE
    code = page.section(f"Coming from {library}").blocks(fence)[0]
    for old, new in (edits or {}).items():
        if old not in code:
            raise LookupError(f"the example for {library} has no {old!r}")
        code = code.replace(old, new)
    names = {"__name__": __name__}
    exec(code, names)
    return names


def spans(text: str) -> list[str]:
    """Returns the inline code of a table cell or a paragraph."""
    return re.findall(r"`([^`]+)`", text)


def identify(headers: Any) -> str:
    """Optional authentication: a client with a wrong token goes on as a guest."""
    checked_tokens.append(headers["token"])
    return "ada" if headers["token"] == "right" else "guest"


@contextmanager
def started(build: Build) -> Iterator[tuple[Callable[..., int], ManualClock]]:
    """Yields a function that sends a request and returns its status, and the clock of both libraries."""
    clock = ManualClock(START_MS)
    with use_clock(clock), mock.patch("time.time", lambda: clock.now_ms / 1000):
        send = build()
        clear_limits(everything=True)
        checked_tokens.clear()

        def get(token: str, address: str = "192.0.2.1") -> int:
            return send(Message("GET", "/port", "", address, {"token": token}, b"")).status

        yield get, clock


def burst_and_pause(build: Build, token: str) -> tuple[int, int]:
    """Returns how many requests of a burst are served, and the status of one more after a pause."""
    with started(build) as (get, clock):
        statuses = [get(token) for _ in range(BURST)]
        clock.advance(PAUSE_MS)
        return statuses.count(200), get(token)


def compare_bursts(port: Port) -> str | None:
    served, status = burst_and_pause(port.before, "right")
    if served in (0, BURST) or status != 200:
        return f"proves nothing: the peer serves {served} of the burst, and responds with {status} after the pause"
    our_served, our_status = burst_and_pause(port.after, "right")
    if our_served != served:
        return f"the peer serves {served} of the burst, and we serve {our_served}"
    if our_status != 200:
        return f"after the pause the peer serves the client, and we respond with {our_status}"
    return None


def guess(build: Build) -> tuple[int, int]:
    """Returns how many wrong tokens of a burst are checked, and the status of a right one from another address."""
    with started(build) as (get, _):
        for _ in range(BURST):
            get("wrong")
        return len(checked_tokens), get("right", "192.0.2.2")


def compare_guesses(port: Port) -> str | None:
    expected, found = guess(port.before), guess(port.after)
    if expected[0] in (0, BURST) or expected[1] != 200:
        return f"proves nothing: the peer's checked guesses and its status for a right token are {expected}"
    if found != expected:
        return f"the checked guesses and the status for a right token are {expected} in the peer, and {found} here"
    return None


def count_failures(peer: str, ports: list[Port]) -> int:
    """Prints the failures, and returns their number."""
    failed = 0
    for port in ports:
        difference = compare_guesses(port) if port.checks_tokens else compare_bursts(port)
        if difference is not None:
            failed += 1
            print(f"FAILED {peer}, {port.name}: {difference}", flush=True)
    print(f"{peer}: {len(ports) - failed} of {len(ports)} ports of the guide agree", flush=True)
    return failed
