"""A process of a service. Evaluates each line of its input, and prints the value and the warnings so far as JSON."""

import json
import logging
import sys
from functools import partial

import ratelimit

FIELDS = ("kind", "policy", "limit", "used", "remaining", "cost", "reset_after_ms", "retry_after_ms", "at_ms")
warnings = []
handler = logging.Handler()
handler.emit = lambda record: warnings.append(record.getMessage())
logging.getLogger("ratelimit").addHandler(handler)


def plain(value):
    if hasattr(value, "blocked"):
        return {name: getattr(value, name) for name in (*FIELDS, "blocked") if hasattr(value, name)}
    if isinstance(value, list | tuple):
        return [plain(item) for item in value]
    return value if isinstance(value, int | str | None) else repr(value)


holds = []


def acquire(jobs, key):
    """Takes a place of a concurrency limit, and returns whether one was free."""
    hold = jobs.hold(key)
    try:
        hold.__enter__()
    except ratelimit.RateLimited:
        return False
    holds.append(hold)
    return True


def release():
    holds.pop().__exit__()


# A busy machine can miss the default deadline.
DEADLINE_MS = 60_000
names = {
    "ratelimit": ratelimit,
    "shared": partial(ratelimit.shared, deadline_ms=DEADLINE_MS),
    "Concurrency": partial(ratelimit.Concurrency, deadline_ms=DEADLINE_MS),
    "acquire": acquire,
    "release": release,
}
for line in sys.stdin:
    value = plain(eval(line, names))
    print(json.dumps([value, warnings]), flush=True)
