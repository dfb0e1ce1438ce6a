"""Counts of limiters for monitoring. They are read when the metrics are collected, so they cost a check nothing.

`ratelimit.metrics.prometheus` needs the extra `ratelimit-rs[prometheus]`, `ratelimit.metrics.opentelemetry` the extra
`ratelimit-rs[opentelemetry]`. For each limiter, by its name, both report the decisions of each kind, and those that
were made without the store. For memory and folders they also report the keys that it holds, and how many it may hold.

A limiter counts the decisions of its views too, and a view reports the same numbers. So give only the limiter.
"""

from collections.abc import Mapping

DECISIONS = "ratelimit_decisions"
DECISIONS_HELP = "Decisions since the limiter was made, by kind."
DEGRADED = "ratelimit_degraded_decisions"
DEGRADED_HELP = "Decisions that were made without the store, by reason: it was busy or had failed."
REASONS = ("busy", "failed")
IDENTITIES = "ratelimit_identities"
IDENTITIES_HELP = "Keys that the limiter holds."
MAX_IDENTITIES = "ratelimit_max_identities"
MAX_IDENTITIES_HELP = "Keys that the limiter may hold. When it is full, new keys are saturated."


def _validate(limiters: Mapping[str, object]) -> None:
    """Raises a TypeError now, because later it would end each collection of all metrics."""
    for name, given in list(limiters.items()):
        if not hasattr(given, "stats"):
            kind = type(given).__name__
            raise TypeError(f"limiters[{name!r}] is {kind}, must be a limiter; for a RateLimit write limit.limiter")
