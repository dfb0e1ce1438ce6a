"""prometheus_client's multiprocess mode, in which a scrape reads a file from each process instead of collectors."""

import atexit
import logging
import os
from _thread import allocate_lock, start_new_thread
from collections import ChainMap
from collections.abc import Iterator, Mapping
from time import sleep
from typing import Any

from prometheus_client import Counter, Gauge, Metric, values
from prometheus_client.multiprocess import MultiProcessCollector, mark_process_dead

from .._concurrency import Concurrency
from .._handle import Handle, Stats
from . import _cluster_members, _cluster_roles, _cluster_statuses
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

logger = logging.getLogger("ratelimit")

INTERVAL_S = 1.0


class Publisher:
    """Copies the limiters' statistics to this process's files: periodically, before a fork, and at exit."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._limiters: ChainMap[str, Handle | Concurrency] = ChainMap()
        self._decisions = Counter(DECISIONS, DECISIONS_SAYS, ["limiter", "kind"], registry=None)
        self._degraded = Counter(DEGRADED, DEGRADED_SAYS, ["limiter", "reason"], registry=None)
        # The maximum, because the fullest worker saturates first, and all workers see the same keys of a file store.
        self._identities, self._max_identities = (
            Gauge(name, says, ["limiter"], registry=None, multiprocess_mode="livemax")
            for name, says in ((IDENTITIES, IDENTITIES_SAYS), (MAX_IDENTITIES, MAX_IDENTITIES_SAYS))
        )
        # Each process is a member of its own, so these get a `pid` label.
        self._members, self._roles = (
            Gauge(name, says, ["limiter", label], registry=None, multiprocess_mode="liveall")
            for name, says, label in (
                (CLUSTER_MEMBERS, CLUSTER_MEMBERS_SAYS, "state"),
                (CLUSTER_ROLE, CLUSTER_ROLE_SAYS, "role"),
            )
        )
        self._published: dict[str, tuple[Handle | Concurrency, Stats]] = {}
        """Each limiter's statistics as last published. A child inherits them, and so adds only its own decisions."""
        self._gauges: set[Gauge] = set()
        self._lock = allocate_lock()
        self._has_started = self._has_failed = self._has_ended = False
        self._is_idle_child = False
        """Whether this process was forked, and has neither decided nor joined a cluster. It then writes no files."""

    def add(self, limiters: Mapping[str, Handle | Concurrency]) -> None:
        """Publishes a mapping from now on. If a name is in several mappings, the latest counts."""
        with self._lock:
            # Dropping the mappings that this one hides keeps a collector per scrape from leaking.
            earlier = [old for old in self._limiters.maps if not old or old.keys() - limiters.keys()]
            mappings: list[Any] = [limiters, *(old for old in earlier if old is not limiters)]
            self._limiters = ChainMap(*mappings)
            self._publish(with_gauges=True)
            is_first, self._has_started = not self._has_started, True
        if is_first:
            self._start()

    def totals(self) -> list[Metric]:
        """Returns the limiters' metrics across all processes."""
        with self._lock:
            self._publish(with_gauges=True)
        names = (DECISIONS, DEGRADED, IDENTITIES, MAX_IDENTITIES, CLUSTER_MEMBERS, CLUSTER_ROLE)
        families = MultiProcessCollector(None, self._path).collect()  # type: ignore[no-untyped-call]
        return [family for family in families if family.name in names]

    def _start(self) -> None:
        self._start_thread()
        atexit.register(self._end)
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(
                before=self._before_fork, after_in_parent=self._lock.release, after_in_child=self._in_child
            )

    def _start_thread(self) -> None:
        # `threading.Thread.start` waits for the thread, which under gevent would run other greenlets in a fork hook.
        start_new_thread(self._run, (os.getpid(),))

    def _run(self, process: int) -> None:
        while True:
            sleep(INTERVAL_S)
            # Under gevent this is a greenlet, which survives a fork.
            if process != os.getpid():
                return
            with self._lock:
                self._publish(with_gauges=True)

    def _before_fork(self) -> None:
        # Held across the fork, so that the child does not inherit prometheus_client's lock from our thread.
        self._lock.acquire()
        self._publish(with_gauges=False)

    def _in_child(self) -> None:
        self._lock.release()
        self._is_idle_child = True
        # Other threads may have made decisions since `_before_fork`, which are the parent's to publish.
        self._published = {name: (limiter, limiter.stats()) for name, (limiter, _) in self._published.items()}
        self._start_thread()

    def _end(self) -> None:
        with self._lock:
            self._publish(with_gauges=False)
            self._has_ended = True
        mark_process_dead(os.getpid(), self._path)  # type: ignore[no-untyped-call]

    def _publish(self, *, with_gauges: bool) -> None:
        if self._has_ended:
            return
        try:
            if self._is_idle_child and not self._has_new_decisions() and not self._has_joined_cluster():
                return
            self._is_idle_child = False
            self._write_counters()
            if with_gauges:
                self._write_gauges()
        except Exception as error:
            if not self._has_failed:
                self._has_failed = True
                logger.warning("metrics cannot be written: %r", error, extra={"ratelimit_warning": "metrics"})
        else:
            self._has_failed = False

    def _last_published(self, name: str, limiter: Handle | Concurrency) -> Stats:
        if name in self._published and self._published[name][0] is limiter:
            return self._published[name][1]
        return Stats(0, 0, 0, 0)

    def _has_new_decisions(self) -> bool:
        limiters = list(self._limiters.items())
        return any(limiter.stats() != self._last_published(name, limiter) for name, limiter in limiters)

    def _has_joined_cluster(self) -> bool:
        """A child's status is empty until it joins."""
        return any(any(status) for _, status in _cluster_statuses(self._limiters))

    def _write_counters(self) -> None:
        for name, limiter in list(self._limiters.items()):
            stats = limiter.stats()
            old = self._last_published(name, limiter)
            counters = [(self._decisions.labels(name, kind), kind) for kind in stats._fields]
            counters += [(self._degraded.labels(name, reason), reason) for reason in REASONS]
            for counter, field in counters:
                counter.inc(getattr(stats, field) - getattr(old, field))
            self._published[name] = limiter, stats

    def _write_gauges(self) -> None:
        current = dict(self._gauge_values())
        # A sample cannot be removed from a file, so that of a removed limiter becomes 0.
        self._gauges.update(current)
        for gauge in self._gauges:
            gauge.set(current.get(gauge, 0))

    def _gauge_values(self) -> Iterator[tuple[Gauge, int]]:
        for name, limiter in list(self._limiters.items()):
            if size := limiter._size():
                yield self._identities.labels(name), size[0]
                yield self._max_identities.labels(name), size[1]
        for gauge, samples in ((self._members, _cluster_members), (self._roles, _cluster_roles)):
            for labels, value in samples(self._limiters):
                yield gauge.labels(**labels), value


_path = os.environ.get("PROMETHEUS_MULTIPROC_DIR", os.environ.get("prometheus_multiproc_dir"))  # noqa: SIM112

# prometheus_client chooses its mode when it is imported, and writes no files if the variable is set later.
publisher = Publisher(_path) if _path and values.ValueClass is not values.MutexValue else None
"""This process's publisher, or None unless multiprocess mode is on."""
