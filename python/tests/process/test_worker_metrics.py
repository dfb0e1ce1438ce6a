"""Prometheus metrics with several processes."""

import os
import signal
import time
from pathlib import Path
from urllib.request import urlopen

import pytest
from interpreter import printed, run, said
from prometheus_client import CollectorRegistry
from prometheus_client.multiprocess import MultiProcessCollector
from prometheus_client.parser import text_string_to_metric_families
from test_gunicorn import PATIENCE, ask, gunicorn, wait_for_end

from ratelimit import Limiter
from ratelimit.metrics.prometheus import register

pytestmark = pytest.mark.slow

SERVICE = """
import json, os
import ratelimit
from prometheus_client import CollectorRegistry, generate_latest, multiprocess
from ratelimit.metrics.prometheus import register

limiter = {limiter}
limiter.check("start", 1001)
register({{"api": limiter}})
limiter.check("start", 1001)

def app(environ, start_response):
    start_response("200 OK", [])
    if environ["PATH_INFO"] == "/metrics":
        return [generate_latest(multiprocess.MultiProcessCollector(CollectorRegistry()))]
    decision = limiter.check(environ["PATH_INFO"][1:])
    return [json.dumps([os.getpid(), decision.remaining, decision.degraded]).encode()]
"""
CONFIGURATION = """
from prometheus_client import multiprocess

def child_exit(server, worker):
    multiprocess.mark_process_dead(worker.pid)
"""
ALLOWED, TOO_COSTLY = (("ratelimit_decisions_total", kind) for kind in ("allowed", "exceeds_limit"))
KEYS, MAX_KEYS = ("ratelimit_identities", None), ("ratelimit_max_identities", None)

Samples = dict[tuple[str, str | None], float]


@pytest.fixture
def directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (tmp_path / "metrics").mkdir()
    monkeypatch.setenv("PROMETHEUS_MULTIPROC_DIR", str(tmp_path / "metrics"))
    return tmp_path / "metrics"


@pytest.mark.usefixtures("directory")
@pytest.mark.parametrize("options", [[], ["--preload"], ["--preload", "--worker-class=gevent"]], ids=" ".join)
def test_four_workers_report_one_total_that_outlasts_them(options: list[str], tmp_path: Path) -> None:
    (tmp_path / "gunicorn.conf.py").write_text(CONFIGURATION)
    limiter = "ratelimit.Limiter('sliding 1000/day', max_identities=50_000)"
    with gunicorn(tmp_path, limiter, "--workers=4", *options, program=SERVICE) as (port, _):
        served: list[int] = []
        totals: list[float] = []
        dead: set[int] = set()

        def serve_by_a_new_worker(count: int) -> int:
            """Makes requests while the workers that have served are paused, and returns the last one's worker."""
            paused = set(served) - dead
            for worker in paused:
                os.kill(worker, signal.SIGSTOP)
            served.extend(ask(port, f"user-{number}").worker for number in range(len(served), len(served) + count))
            for worker in paused:
                os.kill(worker, signal.SIGCONT)
            return served[-1]

        def replace(worker: int, how: signal.Signals) -> int:
            os.kill(worker, how)
            wait_for_end(worker)
            dead.add(worker)
            return serve_by_a_new_worker(2)

        def scrape() -> Samples:
            with urlopen(f"http://127.0.0.1:{port}/metrics", timeout=PATIENCE) as response:
                families = text_string_to_metric_families(response.read().decode())
            found = {(one.name, one.labels.get("kind")): one.value for family in families for one in family.samples}
            totals.append(found[ALLOWED])
            return found

        def expect_exact_numbers() -> None:
            fullest = max(served.count(worker) for worker in set(served) - dead)
            # A preloaded application makes its two calls once, not in each worker.
            too_costly = 2 if options else 2 * len(set(served))
            expected = {ALLOWED: len(served), TOO_COSTLY: too_costly, KEYS: fullest, MAX_KEYS: 50_000}
            end = time.monotonic() + PATIENCE
            while not (found := scrape()).items() >= expected.items():
                assert time.monotonic() < end, (found, expected)
                time.sleep(0.05)

        for count in (1, 1, 1, 20):
            busiest = serve_by_a_new_worker(count)
        expect_exact_numbers()
        # The second worker stops right after its decisions, so only its exit can publish them.
        replace(replace(busiest, signal.SIGKILL), signal.SIGTERM)
        expect_exact_numbers()
    assert totals == sorted(totals)
    assert "Traceback" not in (tmp_path / "log").read_text()


def test_a_process_reports_later_limiters_and_its_cluster_and_at_exit_only_counters(directory: Path) -> None:
    program = """
        import os, time
        import ratelimit
        from prometheus_client import CollectorRegistry, multiprocess
        from ratelimit.metrics.prometheus import register

        limiters, registry = {}, CollectorRegistry()
        register(limiters)
        multiprocess.MultiProcessCollector(registry)
        limiters["api"] = ratelimit.shared("5/day", name="api", store="cluster://?listen=127.0.0.1:0")
        limiters["api"].ready(60)
        limiters["api"].check("ada")
        leader = {"limiter": "api", "role": "leader", "pid": str(os.getpid())}
        while not registry.get_sample_value("ratelimit_cluster_role", leader):
            time.sleep(0.01)
        limiters["api"] = ratelimit.shared("5/day", name="api", store=lambda *_: 1 / 0)
        limiters["api"].check("ada")
    """
    said(program)
    families = MultiProcessCollector(None, str(directory)).collect()
    samples = {(one.name, *one.labels.values()): one.value for family in families for one in family.samples}
    assert {name: value for name, value in samples.items() if value} == {
        ("ratelimit_decisions_total", "allowed", "api"): 2,
        ("ratelimit_degraded_decisions_total", "api", "failed"): 1,
    }


@pytest.mark.usefixtures("directory")
@pytest.mark.parametrize(
    ("at_start", "per_scrape"),
    [
        ("REGISTRY.register(collector())", "MultiProcessCollector(registry)"),
        ("REGISTRY.register(collector())", "registry = REGISTRY"),
        ("pass", "MultiProcessCollector(registry); registry.register(collector())"),
        ("register(dict(api=api)); prometheus.sys = None", "registry = REGISTRY"),
        ("pass", "register(dict(api=api), registry); MultiProcessCollector(registry)"),
        (
            "both = CollectorRegistry(); register(dict(api=api), both); MultiProcessCollector(both)",
            "registry = both.restricted_registry(['ratelimit_decisions_total'])",
        ),
    ],
)
def test_a_collector_gives_each_total_once_however_it_is_scraped(at_start: str, per_scrape: str) -> None:
    program = f"""
        import os, sys
        from prometheus_client import REGISTRY, CollectorRegistry
        from prometheus_client.multiprocess import MultiProcessCollector
        from ratelimit import Limiter
        from ratelimit.metrics import prometheus
        from ratelimit.metrics.prometheus import LimiterCollector, register

        def collector():
            return LimiterCollector(dict(api=api))

        def scrape():
            registry = CollectorRegistry()
            {per_scrape}
            samples = [one for family in registry.collect() for one in family.samples]
            return [one.value for one in samples if one.labels == dict(limiter="api", kind="allowed")]

        for calls in (30, 10):
            if os.fork() == 0:
                api = Limiter("100/day")
                {at_start}
                scrape()
                api.check_many(range(calls))
                sys.exit()
            os.wait()
        api = Limiter("100/day")
        {at_start}
        print(scrape(), scrape())
    """
    assert said(program) == "[40.0] [40.0]\n"


@pytest.mark.usefixtures("directory")
def test_collectors_add_their_limiters_and_replace_those_of_the_same_name() -> None:
    program = """
        import weakref
        from ratelimit import Limiter
        from ratelimit.metrics.prometheus import LimiterCollector

        class Limiters(dict): ...

        LimiterCollector({"login": Limiter("5/day")})
        replaced = weakref.ref(LimiterCollector(Limiters(api=Limiter("5/day")))._limiters)
        families = LimiterCollector({"api": Limiter("5/day")}).collect()
        print(sorted({one.labels["limiter"] for family in families for one in family.samples}), replaced())
    """
    assert said(program) == "['api', 'login'] None\n"


@pytest.mark.usefixtures("directory")
@pytest.mark.parametrize(
    ("program", "message"),
    [
        ("register({}); register({})", "Duplicated timeseries"),
        ("register({'api': None})", "TypeError: limiters['api'] is NoneType"),
        ("register(all := {}); all['api'] = None", "metrics cannot be written"),
    ],
)
def test_a_mistake_is_reported(program: str, message: str) -> None:
    assert message in run(f"from ratelimit.metrics.prometheus import *; {program}").stderr


def test_a_scrape_skips_the_empty_file_of_a_worker_that_is_starting(directory: Path) -> None:
    (directory / "counter_1.db").touch()
    program = """
        from prometheus_client import REGISTRY
        from ratelimit import Limiter
        from ratelimit.metrics.prometheus import register

        register(dict(api=Limiter("5/day", max_identities=7)))
        print(REGISTRY.get_sample_value("ratelimit_max_identities", dict(limiter="api")))
    """
    assert said(program) == "7.0\n"


@pytest.mark.parametrize("limiter", ["Limiter('5/day')", "shared('5/day', name='api', store='memory://')"])
def test_only_a_child_that_makes_decisions_writes_files(limiter: str, directory: Path) -> None:
    program = f"""
        import os, sys, time
        from ratelimit import Limiter, shared
        from ratelimit.metrics import _multiprocess
        from ratelimit.metrics.prometheus import register

        def in_child(work):
            if (child := os.fork()) == 0:
                work()
                time.sleep(0.1)
                sys.exit()
            os.wait()
            return child

        def worker():
            api.check("bob")
            in_child(int)

        _multiprocess.INTERVAL_S = 0.01
        api = {limiter}
        # Runs after the publisher's hook, like another thread that makes a decision just then.
        os.register_at_fork(before=lambda: api.check("ada"))
        register(dict(api=api))
        in_child(lambda: api.peek("ada"))
        print(os.getpid(), in_child(worker))
    """
    done = run(program)
    assert sorted(file.name for file in directory.iterdir()) == sorted(f"counter_{n}.db" for n in done.stdout.split())
    assert "metrics cannot be written" not in done.stderr
    families = MultiProcessCollector(None, str(directory)).collect()
    assert sum(sample.value for family in families for sample in family.samples) == 4


def test_a_child_reports_its_cluster_once_it_has_joined_and_writes_nothing_before(directory: Path) -> None:
    program = """
        import glob, os, ratelimit
        from ratelimit.metrics import _multiprocess
        from ratelimit.metrics.prometheus import register

        api = ratelimit.shared("5/day", name="api", store="cluster://?listen=127.0.0.1:0")
        register(dict(api=api))

        def reported():
            samples = [sample for family in _multiprocess.publisher.totals() for sample in family.samples]
            return {sample.name for sample in samples if sample.labels.get("pid") == str(os.getpid())}

        if os.fork() == 0:
            print(*reported(), *glob.glob(f"{os.environ['PROMETHEUS_MULTIPROC_DIR']}/*_{os.getpid()}.db"))
            api.ready(60)
            print(*sorted(reported()))
        else:
            os.wait()
    """
    assert printed(program) == "\nratelimit_cluster_members ratelimit_cluster_role\n"


def test_a_directory_that_is_set_too_late_for_prometheus_client_is_ignored(tmp_path: Path) -> None:
    program = f"""
        import os, prometheus_client, ratelimit
        os.environ["PROMETHEUS_MULTIPROC_DIR"] = {str(tmp_path)!r}
        from ratelimit.metrics.prometheus import register

        register(dict(api=ratelimit.Limiter("5/day", max_identities=7)))
        print(prometheus_client.REGISTRY.get_sample_value("ratelimit_max_identities", dict(limiter="api")))
    """
    assert said(program) == "7\n"


def test_one_process_reports_to_the_registry() -> None:
    registry, limiter = CollectorRegistry(), Limiter("5/day")
    register({"api": limiter}, registry)
    limiter.check("ada")
    assert registry.get_sample_value("ratelimit_decisions_total", {"limiter": "api", "kind": "allowed"}) == 1
