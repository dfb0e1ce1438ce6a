"""A rate limiter. It says whether a request may pass now and, if not, how long to wait.

Make a limiter once and use it in all threads:

>>> import ratelimit
>>> limiter = ratelimit.Limiter("5/second; 1000/day")
>>> if not limiter.allow("203.0.113.7"):
...     print("slow down")
>>> decision = limiter.check("203.0.113.7")
>>> bool(decision), decision.remaining
(True, 3)

`ratelimit.web` limits web applications. The names `limits`, `rate_limited`, `sleep_and_retry` and `RateLimitException`
are those of an older package with the same name, and work as they did there.
"""

from . import _interpreter  # noqa: F401  Before everything that needs the module in Rust.

# isort: split
# A call must not be the first to import a module: it may find no free file descriptor.
from . import _green, _process, _tasks, _trio  # noqa: F401
from ._all import AllDecisions, acheck_all, aconsume_all, check_all, consume_all
from ._cluster import Cluster
from ._guard import Guard, RateLimited
from ._limiter import KINDS, Key, Kind, Limiter, Restored, Stats, fixed_window, limit, sliding_window, token_bucket
from ._ratelimit import (
    DEFAULT_MAX_IDENTITIES,
    NEVER,
    Decision,
    DecisionArrays,
    Decisions,
    ManualClock,
    Policy,
    __version__,
)
from ._shared import SharedLimiter, shared
from ._through import RedisThrough, redis_through
from .decorators import limits, rate_limited, sleep_and_retry
from .exception import RateLimitException

__all__ = [
    "DEFAULT_MAX_IDENTITIES",
    "KINDS",
    "NEVER",
    "AllDecisions",
    "Cluster",
    "Decision",
    "DecisionArrays",
    "Decisions",
    "Guard",
    "Key",
    "Kind",
    "Limiter",
    "ManualClock",
    "Policy",
    "RateLimitException",
    "RateLimited",
    "RedisThrough",
    "Restored",
    "SharedLimiter",
    "Stats",
    "__version__",
    "acheck_all",
    "aconsume_all",
    "check_all",
    "consume_all",
    "fixed_window",
    "limit",
    "limits",
    "rate_limited",
    "redis_through",
    "shared",
    "sleep_and_retry",
    "sliding_window",
    "token_bucket",
]

# Tracebacks and pickles show these names as users write them.
for _public in (AllDecisions, Cluster, Guard, Limiter, RateLimited, RedisThrough, Restored, SharedLimiter, Stats):
    _public.__module__ = __name__

_process.count_forks()
_process.register_exit_hooks()
_process.warn_of_package_conflict()
