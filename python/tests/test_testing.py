"""The clock for tests, and the metrics."""

from typing import Any

import pytest
from interpreter import said
from opentelemetry.sdk.metrics import MeterProvider
from opentelemetry.sdk.metrics.export import InMemoryMetricReader
from prometheus_client import CollectorRegistry, generate_latest

import ratelimit
from ratelimit import Limiter, Stats, testing
from ratelimit.metrics.opentelemetry import observe
from ratelimit.metrics.prometheus import LimiterCollector, register


def test_pytest_finds_the_fixture_automatically(manual_clock: testing.ManualClock) -> None:
    assert manual_clock.now_ms == 0
    limiter = Limiter("1/second", clock=manual_clock)
    assert limiter.check("ada").at_ms == 0
    manual_clock.set(5_000)
    assert (manual_clock.now_ms, limiter.check("ada").at_ms) == (5_000, 5_000)
    assert repr(manual_clock) == "ManualClock(5000)"


def test_the_fixture_is_new_for_each_test(manual_clock: testing.ManualClock) -> None:
    assert manual_clock.now_ms == 0
    assert testing.ManualClock is ratelimit.ManualClock


def limiters() -> dict[str, Limiter]:
    login = Limiter("1/day", max_identities=1)
    for key, cost in (("ada", 1), ("ada", 1), ("bob", 1), ("ada", 2)):
        login.check(key, cost)
    return {"login": login, "idle": Limiter("1/day", max_identities=7)}


def test_prometheus_reads_the_counts_when_it_collects() -> None:
    watched = limiters()
    registry = CollectorRegistry()
    registry.register(LimiterCollector(watched))

    def value(name: str, **labels: str) -> float | None:
        return registry.get_sample_value(name, labels)

    for kind in ratelimit.KINDS:
        assert value("ratelimit_decisions_total", limiter="login", kind=kind) == 1
        assert value("ratelimit_decisions_total", limiter="idle", kind=kind) == 0
    assert (value("ratelimit_identities", limiter="login"), value("ratelimit_identities", limiter="idle")) == (1, 0)
    assert value("ratelimit_max_identities", limiter="idle") == 7
    watched["login"].check("ada")
    assert value("ratelimit_decisions_total", limiter="login", kind="denied") == 2
    assert b'ratelimit_decisions_total{kind="denied",limiter="login"} 2.0' in generate_latest(registry)


def test_opentelemetry_reads_the_counts_when_it_collects() -> None:
    reader = InMemoryMetricReader()
    observe(limiters(), MeterProvider([reader]).get_meter("test"))
    data = reader.get_metrics_data()
    assert data is not None
    seen = {
        (metric.name, point.attributes["limiter"], point.attributes.get("kind")): point.value
        for metric in data.resource_metrics[0].scope_metrics[0].metrics
        for point in metric.data.data_points
    }
    for kind in ratelimit.KINDS:
        assert seen["ratelimit_decisions", "login", kind] == 1
    assert seen["ratelimit_identities", "login", None] == 1
    assert seen["ratelimit_max_identities", "idle", None] == 7
    assert len(seen) == 14


def test_a_second_observe_adds_its_limiters_and_warns_if_it_replaces_one(caplog: pytest.LogCaptureFixture) -> None:
    reader = InMemoryMetricReader()
    meter = MeterProvider([reader]).get_meter("test")
    login, later = Limiter("1/day", max_identities=1), dict[str, Limiter]()
    for watched in ({"login": login}, later, {"login": login}):
        observe(watched, meter)
    later["search"] = Limiter("1/day", max_identities=2)
    observe({"search": login}, MeterProvider().get_meter("test"))
    assert not caplog.records
    observe({"login": Limiter("1/day", max_identities=3)}, meter)
    assert caplog.messages == [
        "limiters['login'] is already observed on this meter, so it replaces the earlier limiter"
    ]
    data: Any = reader.get_metrics_data()
    caps = next(m for m in data.resource_metrics[0].scope_metrics[0].metrics if m.name == "ratelimit_max_identities")
    assert {point.attributes["limiter"]: point.value for point in caps.data.data_points} == {"login": 3, "search": 2}


@pytest.mark.parametrize("meter", ["None", "metrics.get_meter('app')"])
def test_observe_adds_limiters_before_and_after_the_global_provider_is_set(meter: str) -> None:
    program = f"""
        from opentelemetry import metrics
        from opentelemetry.sdk.metrics import MeterProvider
        from opentelemetry.sdk.metrics.export import InMemoryMetricReader
        from ratelimit import Limiter
        from ratelimit.metrics.opentelemetry import observe

        observe(dict(a=Limiter("1/day")), {meter})
        observe(dict(b=Limiter("1/day")), {meter})
        metrics.set_meter_provider(MeterProvider([reader := InMemoryMetricReader()]))
        observe(dict(c=Limiter("1/day")), {meter})
        points = reader.get_metrics_data().resource_metrics[0].scope_metrics[0].metrics[0].data.data_points
        print(*sorted(set(point.attributes["limiter"] for point in points)))
    """
    assert said(program) == "a b c\n"


def test_a_second_register_raises() -> None:
    registry = CollectorRegistry()
    register({"login": Limiter("1/day")}, registry)
    with pytest.raises(ValueError, match="Duplicated timeseries"):
        register({"search": Limiter("1/day")}, registry)


def test_another_thread_may_add_a_limiter_during_collection() -> None:
    watched: dict[str, Limiter] = {}

    class Interrupted(Limiter):
        def stats(self) -> Stats:
            watched[f"another {len(watched)}"] = Limiter("1/day")
            return super().stats()

        def _size(self) -> tuple[int, int]:
            return len(self.stats()), 1

    watched["first"] = Interrupted("5/minute")
    samples = [len(metric.samples) for metric in LimiterCollector(watched).collect()]
    assert samples == [4, 1, 1, 2]
    reader = InMemoryMetricReader()
    observe(watched, MeterProvider([reader]).get_meter("test"))
    data: Any = reader.get_metrics_data()
    points = [len(metric.data.data_points) for metric in data.resource_metrics[0].scope_metrics[0].metrics]
    assert points == [4 * 3, 2 * 4, 6, 7]
