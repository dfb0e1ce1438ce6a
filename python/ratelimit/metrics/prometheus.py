"""Limiter metrics for Prometheus."""

import sys
from collections.abc import Iterable, Iterator, Mapping

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.multiprocess import MultiProcessCollector
from prometheus_client.registry import REGISTRY, Collector, CollectorRegistry

from .._concurrency import Concurrency
from .._handle import Handle
from . import _cluster_members, _cluster_roles, _validate
from ._multiprocess import publisher
from ._names import (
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
)


def register(limiters: Mapping[str, Handle | Concurrency], registry: CollectorRegistry = REGISTRY) -> None:
    """Reports the limiters' statistics to Prometheus, from one process or from several workers. Call it once.

    In multiprocess mode, each process writes its statistics once a second and at exit, so a worker that is killed, or
    that ends with `os._exit`, loses at most its last second. The counters are summed over all workers, including those
    that have exited, with or without gunicorn's `--preload`. The key gauges show the maximum of the live workers, and
    the cluster gauges have a `pid` label.

    A forked process starts to write after its first decision, or when it joins a cluster. With the start method `fork`,
    a `multiprocessing` job that does not use a limiter therefore leaves no files. With `spawn` or `forkserver`, a job
    that calls this function, as when it imports your main module, writes its own.

    Args:
        limiters: The limiters, keyed by the value of their `limiter` label. Entries can be added later.
        registry: The registry. Defaults to the global one.

    Raises:
        TypeError: A value is not a limiter. For a `RateLimit`, pass its `limiter`.
        ValueError: The registry has limiters already.
    """
    collector = LimiterCollector(limiters)
    collector._registry = registry
    registry.register(collector)


def _reads_files(registry: object) -> bool:
    return any(isinstance(one, MultiProcessCollector) for one in list(getattr(registry, "_collector_to_names", ())))


class LimiterCollector(Collector):
    """A Prometheus collector that reports the limiters' statistics on each scrape.

    In prometheus_client's multiprocess mode, creating it starts a background thread that writes the statistics to
    `PROMETHEUS_MULTIPROC_DIR` once a second. Both this collector and `MultiProcessCollector` then report the totals of
    all workers.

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

    def __init__(self, limiters: Mapping[str, Handle | Concurrency]) -> None:
        _validate(limiters)
        self._limiters = limiters
        self._registry: CollectorRegistry | None = None
        if publisher is not None:
            publisher.add(limiters)

    def collect(self) -> Iterator[Metric]:
        """Yields the current metrics. Other threads may add limiters concurrently."""
        if publisher is None:
            return self._own_metrics()
        # A scrape that also reads the files would report each series twice. One that is filtered by name skips them,
        # even if its registry has them, and only the stack shows which kind is running.
        may_repeat = self._registry is None or _reads_files(self._registry)
        return iter(() if may_repeat and _reads_files(sys._getframe(1).f_locals.get("self")) else publisher.totals())

    def _own_metrics(self) -> Iterator[Metric]:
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
