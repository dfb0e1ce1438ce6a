"""Limiter metrics for Prometheus and OpenTelemetry. They are read from `stats`, so checks pay no overhead.

`ratelimit.metrics.prometheus` requires the extra `ratelimit-rs[prometheus]`, and `ratelimit.metrics.opentelemetry`
requires `ratelimit-rs[opentelemetry]`. Both report each limiter's decisions by kind, and those made without the store.
For in-memory limiters and file stores they also report the current and the maximum number of keys. For a limiter in a
cluster they report the connected and missing members, and the role of this process.

A limiter and its views report the same numbers, so register only the limiter.
"""

from collections.abc import Iterator, Mapping

from .._cluster import ClusterStatus
from .._concurrency import Concurrency
from .._handle import Handle


def _cluster_statuses(limiters: Mapping[str, Handle | Concurrency]) -> Iterator[tuple[str, ClusterStatus]]:
    for name, limiter in list(limiters.items()):
        if fields := limiter._cluster_status():
            yield name, ClusterStatus(*fields)


def _cluster_members(limiters: Mapping[str, Handle | Concurrency]) -> Iterator[tuple[dict[str, str], int]]:
    """Yields the labels and the value of each sample of `CLUSTER_MEMBERS`."""
    for name, status in _cluster_statuses(limiters):
        yield {"limiter": name, "state": "connected"}, len(status.connected)
        yield {"limiter": name, "state": "missing"}, len(status.missing)


def _cluster_roles(limiters: Mapping[str, Handle | Concurrency]) -> Iterator[tuple[dict[str, str], int]]:
    """Yields the labels and the value of each sample of `CLUSTER_ROLE`."""
    for name, status in _cluster_statuses(limiters):
        yield {"limiter": name, "role": "leader"}, int(status.is_leader)
        yield {"limiter": name, "role": "follower"}, int(status.leader is not None and not status.is_leader)


def _validate(limiters: Mapping[str, object]) -> None:
    """Raises a TypeError up front, because a bad entry would otherwise break every metrics collection."""
    for name, given in list(limiters.items()):
        if not hasattr(given, "stats"):
            kind = type(given).__name__
            raise TypeError(f"limiters[{name!r}] is {kind}, must be a limiter; for a RateLimit write limit.limiter")
