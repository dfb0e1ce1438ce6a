"""Python and Node.js share limits in one SQLite table, through sqlite_store.py and sqlite.mjs."""

import shutil
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType

import processes
import pytest
import ratelimit
from counting import POLICIES, new_name, retried
from processes import HERE, Worker


@pytest.fixture(scope="module")
def workers(sqlite: ModuleType) -> Iterator[list[Worker]]:
    # sqlite.mjs opens ratelimit.db in its working directory, and imports the package by name.
    project = Path(sqlite.PATH).parent
    (project / "node_modules").symlink_to(HERE.parents[1] / "node/test/node_modules")
    shutil.copy(HERE.parents[1] / "examples/own-database/sqlite.mjs", project)
    shutil.copy(HERE / "worker.mjs", project)
    in_node = ["node", "worker.mjs"]
    with processes.running(in_node, processes.in_python(sqlite), directory=project) as started:
        yield started


@pytest.mark.parametrize("policy", POLICIES)
def test_they_share_a_rate_limit(workers: list[Worker], policy: str) -> None:
    processes.check_together(workers, policy, new_name(), calls_each=96).assert_exactly(100)


def test_they_share_a_concurrency_limit(workers: list[Worker], sqlite: ModuleType) -> None:
    node, name = workers[0], new_name()
    jobs = ratelimit.Concurrency(2, name=name, store=sqlite.store, lease_ms=3_600_000)

    def in_node(method: str, job: str) -> object:
        node.send(method, 2, name, job)
        return node.receive()

    def reserve(job: str) -> bool:
        return retried(lambda: jobs.reserve("team", id=job), lambda decision: not decision.degraded).allowed

    assert [reserve("a"), in_node("reserve", "b")] == [True, True]
    assert [reserve("c"), in_node("reserve", "d")] == [False, False]
    # Each releases the other's place.
    assert in_node("release", "a")
    assert [reserve("e"), in_node("reserve", "f")] == [True, False]
    retried(lambda: jobs.release("team", id="b"), bool)
    assert [in_node("reserve", "g"), reserve("h")] == [True, False]
