"""What holds for every example."""

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType

import processes
import pytest
import ratelimit
from counting import LIMIT_S, POLICIES, new_name, undisturbed
from processes import Worker

EXAMPLES = Path(__file__).parents[2] / "examples/own-database"


@pytest.fixture(scope="module")
def workers(example: ModuleType) -> Iterator[list[Worker]]:
    with processes.running(*[processes.in_python(example)] * 4) as started:
        yield started


def test_ready_accepts_it(example: ModuleType) -> None:
    ratelimit.shared("1/day", name=new_name(), store=example.store).ready(LIMIT_S)


@pytest.mark.parametrize("policy", POLICIES)
def test_four_processes_share_one_limit(workers: list[Worker], policy: str) -> None:
    processes.check_together(workers, policy, new_name(), calls_each=48).assert_exactly(100)


def test_a_key_can_expire_after_2038(example: ModuleType) -> None:
    def trial(name: str) -> list[ratelimit.Decision]:
        limiter = ratelimit.shared("bucket 10000 + 1/day", name=name, store=example.store)
        return [limiter.check("ada", 10_000), limiter.check("ada")]

    assert undisturbed(trial) == [True, False]


@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc/locks of Linux")
def test_a_forked_child_locks_the_sqlite_file_itself(tmp_path: Path) -> None:
    program = """if True:
        import os, sqlite_store
        sqlite_store.create_table()
        assert sqlite_store.swap("key", None, "00", 0)
        if os.fork() == 0:
            sqlite_store.load("key")
            print(any(str(os.getpid()) in line.split() for line in open("/proc/locks")), flush=True)
            os._exit(0)
        os.wait()
    """
    environment = {**os.environ, "RATELIMIT_SQLITE": str(tmp_path / "limits.db")}
    output = subprocess.check_output([sys.executable, "-c", program], cwd=EXAMPLES, env=environment, text=True)
    assert output == "True\n"


@pytest.mark.usefixtures("memcached")
def test_memcached_under_gevent_after_a_preload() -> None:
    # As gunicorn does: import, fork, and only then patch.
    program = """if True:
        import os, memcached_store, ratelimit
        memcached_store.client.timeout = memcached_store.client.connect_timeout = 120
        limiter = ratelimit.shared("sliding 3/hour", name="gevent", store=memcached_store.store, deadline_ms=120_000)
        limiter.ready(120)
        if os.fork() == 0:
            inherited = len(memcached_store.client.client_pool.free)
            from gevent import monkey, pool
            monkey.patch_all()
            made = pool.Pool(10).map(limiter.check, list(range(10)) * 6)
            print(inherited, sum(each.allowed for each in made), sum(each.degraded for each in made), flush=True)
            os._exit(0)
        os.wait()
    """
    assert subprocess.check_output([sys.executable, "-c", program], cwd=EXAMPLES, text=True) == "0 30 0\n"
