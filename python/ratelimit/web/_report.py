"""Logs common configuration mistakes to the `ratelimit` logger, once each."""

import logging
import sys
import weakref
from collections import deque
from collections.abc import Callable
from dis import opname
from types import FrameType

logger = logging.getLogger("ratelimit")
reported: set[str] = set()


def report_once(warning: str, error: Exception | None = None, known: set[str] = reported) -> None:
    """Logs a warning at most once per process, or per `known`. The message starts with the warning's code."""
    if warning not in known:
        known.add(warning)
        logger.warning("%s", warning, exc_info=error, extra={"ratelimit_warning": warning.partition(":")[0]})


TRACKED_LIMITERS = 50
LIMITER_PER_REQUEST = (
    "limiter_per_request: a new limiter is made again and again, and each starts to count at 0. Make it once, at the "
    "top of a module"
)
made: "deque[weakref.ref[object]]" = deque(maxlen=TRACKED_LIMITERS)


def track_limiter(limiter: object) -> None:
    """Records an attached limiter. Warns if all recent ones were collected, which suggests one per request."""
    if len(made) == TRACKED_LIMITERS and all(other() is None for other in made):
        report_once(LIMITER_PER_REQUEST)
    made.append(weakref.ref(limiter))


def report_if_dropped(middleware: object, advice: str) -> Callable[[], object]:
    """Warns if a middleware is discarded on the line that creates it. Returns a function to call on first use."""
    made_at = line_of(calling_frame())

    def report() -> None:
        frame = calling_frame()
        # The garbage collector can run on that line too, while it creates the middleware of another application.
        is_discarded = opname[frame.f_code.co_code[frame.f_lasti]] == "POP_TOP"
        if is_discarded and line_of(frame) == made_at:
            report_once(f"not_attached: the middleware of {made_at} is not used, so its limit is off. Write {advice}")

    return weakref.finalize(middleware, report).detach


def calling_frame() -> FrameType:
    """Returns the frame of the application code that is currently running."""
    frame = sys._getframe()
    while frame.f_back and frame.f_globals.get("__name__", "").startswith(("ratelimit.", "weakref")):
        frame = frame.f_back
    return frame


def line_of(frame: FrameType) -> str:
    return f"{frame.f_code.co_filename}:{frame.f_lineno}"
