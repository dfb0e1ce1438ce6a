"""`ready` rejects functions with a common mistake, and names the broken promise."""

import os
import threading
import time
from collections.abc import Callable
from types import ModuleType

import pymysql
import pytest
import ratelimit
from counting import LIMIT_S, attempts, new_name
from django.db import connection
from pymemcache.client.base import PooledClient

Load = Callable[[str], str | None]
Swap = Callable[[str, str | None, str, int], bool]

CREATES = "swap must create a missing key, and return true"
KEEPS = "a swapped value must be committed, complete, and kept until its expiry"
IS_UNIQUE = "swap without an old value must return false if the key exists"
IS_LATEST = "load must return the latest value"


def assert_rejected(load: Load, swap: Swap, promise: str) -> None:
    limiter = ratelimit.shared("5/minute", name=new_name(), store=ratelimit.swap_store(load, swap))
    # On an overloaded machine, the timeout can come before the step that fails.
    for attempt in attempts(f"ready says: {promise}"):
        with pytest.raises(ConnectionError) as raised:
            limiter.ready(timeout=0.5 * (attempt + 1))
        print(raised.value)
        if promise in str(raised.value):
            return


def test_pymemcache_with_its_default_noreply(memcached: ModuleType, monkeypatch: pytest.MonkeyPatch) -> None:
    def swap(key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
        has_swapped: bool = memcached.swap(key, old, new, expires_at_ms)
        # Waits for the write. Otherwise the promise that breaks first would depend on timing.
        memcached.load(key)
        return has_swapped

    monkeypatch.setattr(memcached, "client", PooledClient(memcached.SERVER))
    assert_rejected(memcached.load, swap, IS_UNIQUE)


def test_a_duration_as_the_expiry(memcached: ModuleType) -> None:
    def swap(key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
        return bool(memcached.swap(key, old, new, expires_at_ms - int(time.time() * 1000)))

    assert_rejected(memcached.load, swap, KEEPS)


def test_a_clock_ten_minutes_behind_the_server(memcached: ModuleType) -> None:
    def swap(key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
        return bool(memcached.swap(key, old, new, expires_at_ms - 600_000))

    assert_rejected(memcached.load, swap, IS_LATEST)


def test_an_unconditional_write(memcached: ModuleType) -> None:
    assert_rejected(memcached.load, lambda key, _old, new, _ms: memcached.client.set(key, new), IS_UNIQUE)


def test_a_swap_that_returns_nothing(memcached: ModuleType) -> None:
    assert_rejected(memcached.load, lambda *arguments: memcached.swap(*arguments) and None, CREATES)


class Table(threading.local):
    """Functions over plain PyMySQL. INSERT IGNORE also truncates what does not fit."""

    def __init__(self, name: str, autocommit: bool) -> None:
        port = int(os.environ["MARIADB_PORT"])
        self.name = name
        self.cursor = pymysql.connect(
            host="127.0.0.1", port=port, user="test", database="app", autocommit=autocommit, ssl_disabled=True
        ).cursor()

    def load(self, key: str) -> str | None:
        self.cursor.execute(f"SELECT v FROM {self.name} WHERE k = %s", [key])
        row = self.cursor.fetchone()
        return row[0] if row else None

    def swap(self, key: str, old: str | None, new: str, _expires_at_ms: int) -> bool:
        if old is None:
            return bool(self.cursor.execute(f"INSERT IGNORE INTO {self.name} VALUES (%s, %s)", [key, new]))
        return bool(self.cursor.execute(f"UPDATE {self.name} SET v = %s WHERE k = %s AND v = %s", [new, key, old]))


@pytest.mark.usefixtures("mariadb")
@pytest.mark.parametrize(
    ("name", "columns", "promise"),
    [
        ("no_autocommit", "k VARCHAR(191) PRIMARY KEY, v MEDIUMTEXT", KEEPS),
        ("short_key", "k VARCHAR(64) PRIMARY KEY, v MEDIUMTEXT", KEEPS),
        ("short_value", "k VARCHAR(191) PRIMARY KEY, v VARCHAR(255)", KEEPS),
        ("no_primary_key", "k VARCHAR(191), v MEDIUMTEXT", IS_UNIQUE),
    ],
    ids=lambda value: "" if " " in value else value,
)
def test_a_mistake_in_mariadb(name: str, columns: str, promise: str) -> None:
    connection.cursor().execute(f"CREATE TABLE {name} ({columns})")
    table = Table(name, autocommit=name != "no_autocommit")
    assert_rejected(table.load, table.swap, promise)


@pytest.mark.usefixtures("mariadb")
def test_a_select_followed_by_an_update() -> None:
    connection.cursor().execute("CREATE TABLE not_atomic (k VARCHAR(191) PRIMARY KEY, v MEDIUMTEXT)")
    table, both_have_read = Table("not_atomic", autocommit=True), threading.Barrier(2)

    def swap(key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
        if old is None:
            return table.swap(key, old, new, expires_at_ms)
        if table.load(key) != old:
            return False
        # Only the races write values of this length. Without the barrier, the scheduler decides whether they overlap.
        if len(new) == 4:
            both_have_read.wait(LIMIT_S)
        return bool(table.cursor.execute("UPDATE not_atomic SET v = %s WHERE k = %s", [new, key]))

    store = ratelimit.swap_store(table.load, swap)
    with pytest.raises(ConnectionError, match="swap must be atomic"):
        ratelimit.shared("5/minute", name=new_name(), store=store, deadline_ms=LIMIT_S * 1000).ready(LIMIT_S)
