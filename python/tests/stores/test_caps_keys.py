"""Which stores have a cap on their keys. The middleware resets a refunded preflight's key only in those."""

import sys
from pathlib import Path
from typing import Any

import pytest
from conftest import free_port
from swap_table import Table

from ratelimit import Cluster, Limiter, shared


def caps_keys(store: Any) -> bool:
    return shared("3/day", name="caps keys", store=store)._caps_keys


def test_memory_has_a_cap() -> None:
    assert Limiter("3/day")._caps_keys
    assert Limiter("3/day").with_limits("4/day")._caps_keys
    assert caps_keys("memory://")


@pytest.mark.skipif(sys.platform != "linux", reason="the file store needs Linux")
def test_a_file_store_has_a_cap(tmp_path: Path) -> None:
    assert caps_keys(tmp_path.as_uri())


def test_a_cluster_has_a_cap() -> None:
    assert caps_keys("cluster://?listen=127.0.0.1:0")
    cluster = Cluster.join([], listen="127.0.0.1:0")
    assert caps_keys(cluster)
    cluster.leave()


def test_a_server_has_none() -> None:
    unused = f"127.0.0.1:{free_port()}"
    assert not caps_keys(f"redis://{unused}")
    assert not caps_keys(f"postgres://ada@{unused}/db")


def test_a_store_of_the_application_has_none() -> None:
    assert not caps_keys(Table().store())
    assert not caps_keys(lambda *_: 1)
