"""Limiter metrics for OpenTelemetry."""

import logging
from collections.abc import Iterator, Mapping
from threading import Lock
from weakref import WeakKeyDictionary

from opentelemetry.metrics import CallbackOptions, Meter, Observation, get_meter

from .. import _ratelimit
from .._concurrency import Concurrency
from .._handle import Handle
from . import _cluster_members, _cluster_roles, _validate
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

_Mappings = list[Mapping[str, Handle | Concurrency]]

_observed: WeakKeyDictionary[Meter, _Mappings] = WeakKeyDictionary()
"""What each meter reports. OpenTelemetry ignores the callbacks of an instrument that it already has."""
_lock = Lock()


def observe(limiters: Mapping[str, Handle | Concurrency], meter: Meter | None = None) -> None:
    """Registers observable instruments that report the limiters' statistics to OpenTelemetry.

    A later call adds its limiters. One that reuses a name replaces the earlier limiter, with a `metrics` warning.

    Each process reports its own numbers. Give each worker its own `service.instance.id`, and sum in your backend.

    Args:
        limiters: The limiters, keyed by the value of their `limiter` attribute. The mapping is read at each collection,
            so entries can be added later.
        meter: The meter that owns the instruments. Defaults to a meter from the global provider.

    Raises:
        TypeError: A value is not a limiter. For a `RateLimit`, pass its `limiter`.

    Examples:
        >>> from opentelemetry.sdk.metrics import MeterProvider
        >>> from opentelemetry.sdk.metrics.export import InMemoryMetricReader
        >>> from ratelimit import Limiter
        >>> from ratelimit.metrics.opentelemetry import observe
        >>> login = Limiter("5/minute")
        >>> reader = InMemoryMetricReader()
        >>> observe({"login": login}, MeterProvider([reader]).get_meter("example"))
        >>> login.allow("ada")
        True
        >>> metrics = reader.get_metrics_data().resource_metrics[0].scope_metrics[0].metrics
        >>> [metric.name for metric in metrics]
        ['ratelimit_decisions', 'ratelimit_degraded_decisions', 'ratelimit_identities', 'ratelimit_max_identities']
    """
    _validate(limiters)
    meter = meter or get_meter("ratelimit", _ratelimit.__version__)
    with _lock:
        mappings = next((each for other, each in _observed.items() if _identity(other) == _identity(meter)), None)
        if mappings is None:
            mappings = []
            _create_instruments(meter, mappings)
            _observed[meter] = mappings
        known = _merged(mappings)
        mappings[:] = [*(each for each in mappings if each is not limiters), limiters]
    for name, limiter in list(limiters.items()):
        if known.get(name, limiter) is not limiter:
            message = "limiters[%r] is already observed on this meter, so it replaces the earlier limiter"
            logger.warning(message, name, extra={"ratelimit_warning": "metrics"})


def _identity(meter: Meter) -> object:
    """Until the global provider is set, `get_meter` returns a new proxy each time. Equal ones become the same meter."""
    return getattr(meter, "_real_meter", meter) or (meter.name, meter.version, meter.schema_url)


def _merged(mappings: _Mappings) -> dict[str, Handle | Concurrency]:
    return {name: limiter for mapping in list(mappings) for name, limiter in list(mapping.items())}


def _create_instruments(meter: Meter, mappings: _Mappings) -> None:
    def decisions(_: CallbackOptions) -> Iterator[Observation]:
        for name, limiter in _merged(mappings).items():
            for kind, count in limiter.stats()._asdict().items():
                yield Observation(count, {"limiter": name, "kind": kind})

    def degraded(_: CallbackOptions) -> Iterator[Observation]:
        for name, limiter in _merged(mappings).items():
            for reason in REASONS:
                yield Observation(getattr(limiter.stats(), reason), {"limiter": name, "reason": reason})

    def identities(_: CallbackOptions) -> Iterator[Observation]:
        for name, limiter in _merged(mappings).items():
            if size := limiter._size():
                yield Observation(size[0], {"limiter": name})

    def max_identities(_: CallbackOptions) -> Iterator[Observation]:
        for name, limiter in _merged(mappings).items():
            if size := limiter._size():
                yield Observation(size[1], {"limiter": name})

    def members(_: CallbackOptions) -> Iterator[Observation]:
        return (Observation(count, labels) for labels, count in _cluster_members(_merged(mappings)))

    def roles(_: CallbackOptions) -> Iterator[Observation]:
        return (Observation(count, labels) for labels, count in _cluster_roles(_merged(mappings)))

    meter.create_observable_counter(DECISIONS, [decisions], "{decision}", DECISIONS_SAYS)
    meter.create_observable_counter(DEGRADED, [degraded], "{decision}", DEGRADED_SAYS)
    meter.create_observable_gauge(IDENTITIES, [identities], "{key}", IDENTITIES_SAYS)
    meter.create_observable_gauge(MAX_IDENTITIES, [max_identities], "{key}", MAX_IDENTITIES_SAYS)
    meter.create_observable_gauge(CLUSTER_MEMBERS, [members], "{member}", CLUSTER_MEMBERS_SAYS)
    meter.create_observable_gauge(CLUSTER_ROLE, [roles], "{process}", CLUSTER_ROLE_SAYS)
