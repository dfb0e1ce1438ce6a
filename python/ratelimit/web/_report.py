"""Reports typical mistakes, each once, to the logger `ratelimit`."""

import logging
import sys
import weakref
from collections import deque
from collections.abc import Callable

from .._limiter import Limiter

logger = logging.getLogger("ratelimit")
reported: set[str] = set()


def report_once(warning: str, error: Exception | None = None) -> None:
    """Logs a warning, which begins with its code, the first time that it is given in this process."""
    if warning not in reported:
        reported.add(warning)
        logger.warning("%s", warning, exc_info=error, extra={"ratelimit_warning": warning.partition(":")[0]})


TRACKED_LIMITERS = 50
LIMITER_PER_REQUEST = (
    "limiter_per_request: a new limiter is made again and again, and each starts to count at 0. Make it once, at the "
    "top of a module"
)
made: "deque[weakref.ref[Limiter]]" = deque(maxlen=TRACKED_LIMITERS)


def track_limiter(limiter: Limiter) -> None:
    """Notes a limiter that is attached; reports it if all before it are gone, as if each served one request."""
    if len(made) == TRACKED_LIMITERS and all(other() is None for other in made):
        report_once(LIMITER_PER_REQUEST)
    made.append(weakref.ref(limiter))


def report_if_dropped(middleware: object, advice: str) -> Callable[[], object]:
    """Reports a middleware that is thrown away in the line that makes it. Returns what to call when it is used."""
    made_at = line_of_caller()

    def report() -> None:
        if line_of_caller() == made_at:
            report_once(f"not_attached: the middleware of {made_at} is not used, so its limit is off. Write {advice}")

    return weakref.finalize(middleware, report).detach


def line_of_caller() -> str:
    """Returns the file and the line of the application that runs now."""
    frame = sys._getframe()
    while frame.f_back and frame.f_globals.get("__name__", "").startswith(("ratelimit.", "weakref")):
        frame = frame.f_back
    return f"{frame.f_code.co_filename}:{frame.f_lineno}"
