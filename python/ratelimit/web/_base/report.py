"""Logs common configuration mistakes to the `ratelimit` logger, once each."""

import logging
import weakref
from collections import deque

logger = logging.getLogger("ratelimit")
reported: set[str] = set()

SEE_PROXIES = 'See "Proxies" in the manual (docs/guides/proxies.md)'


def report_once(warning: str, error: Exception | None = None, known: set[str] = reported) -> None:
    """Logs a warning at most once per process, or per `known`. The message starts with the warning's code."""
    if warning not in known:
        known.add(warning)
        logger.warning("%s", warning, exc_info=error, extra={"ratelimit_warning": warning.partition(":")[0]})


TRACKED_LIMITERS = 50
LIMITER_PER_REQUEST = (
    "limiter_per_request: a limiter seems to be created for each request. If so, it never denies one. Create it once, "
    "at the top of a module"
)
made: "deque[weakref.ref[object]]" = deque(maxlen=TRACKED_LIMITERS)


def track_limiter(limiter: object) -> None:
    """Records an attached limiter. Warns if all recent ones were collected, which suggests one per request."""
    if len(made) == TRACKED_LIMITERS and all(other() is None for other in made):
        report_once(LIMITER_PER_REQUEST)
    made.append(weakref.ref(limiter))
