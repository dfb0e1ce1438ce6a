"""Limiter metrics for Prometheus and OpenTelemetry. They are read at collection time, so checks pay no overhead.

`ratelimit.metrics.prometheus` requires the extra `ratelimit-rs[prometheus]`, and `ratelimit.metrics.opentelemetry`
requires `ratelimit-rs[opentelemetry]`. Both report each limiter's decisions by kind, and those made without the store.
For in-memory limiters and file stores they also report the current and the maximum number of keys.

A limiter and its views report the same numbers, so register only the limiter.
"""

from collections.abc import Mapping

DECISIONS = "ratelimit_decisions"
DECISIONS_SAYS = "Decisions since the limiter was made, by kind."
DEGRADED = "ratelimit_degraded_decisions"
DEGRADED_SAYS = "Decisions that were made without the store, by reason: it was busy or had failed."
REASONS = ("busy", "failed")
IDENTITIES = "ratelimit_identities"
IDENTITIES_SAYS = "Keys that the limiter holds."
MAX_IDENTITIES = "ratelimit_max_identities"
MAX_IDENTITIES_SAYS = "Keys that the limiter may hold. When it is full, new keys are saturated."


def _validate(limiters: Mapping[str, object]) -> None:
    """Raises a TypeError up front, because a bad entry would otherwise break every metrics collection."""
    for name, given in list(limiters.items()):
        if not hasattr(given, "stats"):
            kind = type(given).__name__
            raise TypeError(f"limiters[{name!r}] is {kind}, must be a limiter; for a RateLimit write limit.limiter")
