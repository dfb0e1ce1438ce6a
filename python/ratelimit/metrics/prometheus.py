"""Limiter metrics for Prometheus."""

import logging
from collections.abc import Iterable, Iterator, Mapping

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import REGISTRY, Collector, CollectorRegistry

from .._handle import Handle
from . import (
    CLUSTER_MEMBERS,
    CLUSTER_MEMBERS_SAYS,
    CLUSTER_ROLE,
    CLUSTER_ROLE_SAYS,
    DECISIONS,
    DECISIONS_SAYS,
    DEGRADED,
    DEGRADED_SAYS,
    IDENTITIES,
    IDENTITIES_SAYS,
    MAX_IDENTITIES,
    MAX_IDENTITIES_SAYS,
    REASONS,
    _cluster_members,
    _cluster_roles,
    _validate,
)
from ._multiprocess import Publisher, directory

logger = logging.getLogger("ratelimit")

_publisher: Publisher | None = None


def register(limiters: Mapping[str, Handle], registry: CollectorRegistry = REGISTRY) -> None:
    """Reports the limiters' statistics to Prometheus, from one process or from several workers. Call it once.

    With one process, it registers a `LimiterCollector`. If `PROMETHEUS_MULTIPROC_DIR` is set, a background thread in
    each process writes the statistics to that directory once a second, for prometheus_client's `MultiProcessCollector`.

    Args:
        limiters: The limiters, keyed by the value of their `limiter` label. Entries can be added later.
        registry: The registry for one process. Defaults to the global one. Multiprocess mode does not use it.

    Raises:
        TypeError: A value is not a limiter. For a `RateLimit`, pass its `limiter`.
        ValueError: Limiters are registered already.
        OSError: `PROMETHEUS_MULTIPROC_DIR` is not a writable directory.
    """
    global _publisher
    if (path := directory()) is None:
        registry.register(LimiterCollector(limiters))
        return
    _validate(limiters)
    if _publisher is not None:
        raise ValueError("limiters are registered already: call register once, and add later limiters to its mapping")
    publisher = Publisher(limiters, path)
    publisher.start()
    _publisher = publisher


class LimiterCollector(Collector):
    """A Prometheus collector that reads this process's statistics on each scrape. For several workers, use `register`.

    Args:
        limiters: The limiters, keyed by the value of their `limiter` label. The mapping is read on each scrape, so
            entries can be added later.

    Raises:
        TypeError: A value is not a limiter. For a `RateLimit`, pass its `limiter`.

    Examples:
        >>> from prometheus_client import CollectorRegistry, generate_latest
        >>> from ratelimit import Limiter
        >>> from ratelimit.metrics.prometheus import LimiterCollector
        >>> login = Limiter("5/minute")
        >>> registry = CollectorRegistry()
        >>> registry.register(LimiterCollector({"login": login}))
        >>> login.allow("ada")
        True
        >>> registry.get_sample_value("ratelimit_decisions_total", {"limiter": "login", "kind": "allowed"})
        1
    """

    def __init__(self, limiters: Mapping[str, Handle]) -> None:
        _validate(limiters)
        self._limiters = limiters
        if directory() is not None:
            logger.warning(
                "PROMETHEUS_MULTIPROC_DIR is set, but a LimiterCollector reports only one worker: "
                "write ratelimit.metrics.prometheus.register(limiters) instead",
                extra={"ratelimit_warning": "metrics"},
            )

    def collect(self) -> Iterator[Metric]:
        """Yields the current metrics. Other threads may add limiters concurrently."""
        decisions = CounterMetricFamily(DECISIONS, DECISIONS_SAYS, labels=["limiter", "kind"])
        degraded = CounterMetricFamily(DEGRADED, DEGRADED_SAYS, labels=["limiter", "reason"])
        identities = GaugeMetricFamily(IDENTITIES, IDENTITIES_SAYS, labels=["limiter"])
        max_identities = GaugeMetricFamily(MAX_IDENTITIES, MAX_IDENTITIES_SAYS, labels=["limiter"])
        for name, limiter in list(self._limiters.items()):
            stats = limiter.stats()
            for kind, count in stats._asdict().items():
                decisions.add_metric([name, kind], count)
            for reason in REASONS:
                degraded.add_metric([name, reason], getattr(stats, reason))
            if size := limiter._size():
                identities.add_metric([name], size[0])
                max_identities.add_metric([name], size[1])
        yield from (decisions, identities, max_identities, degraded)
        members = GaugeMetricFamily(CLUSTER_MEMBERS, CLUSTER_MEMBERS_SAYS)
        roles = GaugeMetricFamily(CLUSTER_ROLE, CLUSTER_ROLE_SAYS)
        for family, samples in ((members, _cluster_members), (roles, _cluster_roles)):
            for labels, count in samples(self._limiters):
                family.add_sample(family.name, labels, count)
            if family.samples:
                yield family

    def describe(self) -> Iterable[Metric]:
        """Returns the metric families without samples, so that registration does not read the limiters."""
        return [
            CounterMetricFamily(DECISIONS, DECISIONS_SAYS),
            GaugeMetricFamily(IDENTITIES, IDENTITIES_SAYS),
            GaugeMetricFamily(MAX_IDENTITIES, MAX_IDENTITIES_SAYS),
            CounterMetricFamily(DEGRADED, DEGRADED_SAYS),
            GaugeMetricFamily(CLUSTER_MEMBERS, CLUSTER_MEMBERS_SAYS),
            GaugeMetricFamily(CLUSTER_ROLE, CLUSTER_ROLE_SAYS),
        ]
