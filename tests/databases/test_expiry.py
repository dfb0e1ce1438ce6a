"""Each example deletes expired keys, and no others."""

import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from types import ModuleType
from typing import Any, TypeVar

import pytest
import ratelimit
from counting import Tally, attempts, check_all, new_name

T = TypeVar("T")
MAX_ATTEMPTS = 30
KEYS = [f"user-{number}" for number in range(40)]


def patiently(call: Callable[[], T]) -> T:
    """Retries after an exception, because an overloaded machine can exceed an example's timeouts."""
    for attempt in range(1, MAX_ATTEMPTS):
        try:
            return call()
        except Exception as error:
            print(f"attempt {attempt}: {error!r}")
    return call()


def test_only_expired_keys_are_deleted(example: ModuleType) -> None:
    def create(expires_in_ms: int) -> str:
        key = new_name()
        assert example.swap(key, None, "01", int(time.time() * 1000) + expires_in_ms)
        return key

    live, expired = patiently(lambda: create(3_600_000)), patiently(lambda: create(-60_000))
    for _ in attempts("the expired key is deleted"):
        if hasattr(example, "delete_expired"):
            patiently(example.delete_expired)
        if patiently(lambda: example.load(expired)) is None:
            break
    assert patiently(lambda: example.load(live)) == "01"


@pytest.mark.parametrize("database", ["sqlite", "mariadb"])
def test_cleanup_under_traffic_loses_no_count(database: str, request: pytest.FixtureRequest) -> None:
    example, name = request.getfixturevalue(database), new_name()

    def limiter(store: Any) -> ratelimit.SharedLimiter:
        return ratelimit.shared("sliding 3/hour", name=name, store=store)

    def write_expired(key: str, *_: object) -> bool:
        # It only inserts, so a call that arrives late cannot erase a count.
        example.swap(key, None, "00", 0)
        return True

    # Every key starts with an empty row that has expired, so its first swap races with its deletion.
    check_all(limiter(ratelimit.swap_store(example.load, write_expired)), KEYS, threads=1)
    has_ended = threading.Event()

    def clean() -> None:
        while not has_ended.wait(0.005):
            patiently(example.delete_expired)

    def check(_: int) -> Tally:
        return check_all(limiter(ratelimit.swap_store(example.load, example.swap)), KEYS * 2, threads=4)

    with ThreadPoolExecutor(4) as pool:
        cleaner = pool.submit(clean)
        try:
            tally = sum(pool.map(check, range(3)), Tally())
        finally:
            has_ended.set()
        cleaner.result()
    tally.assert_exactly(3 * len(KEYS))
    patiently(example.delete_expired)
    assert check_all(limiter(example.store), KEYS, threads=4).allowed <= 3 * len(KEYS) - tally.allowed


@pytest.mark.parametrize("database", ["sqlite", "mariadb"])
def test_one_cleanup_deletes_more_than_a_batch(database: str, request: pytest.FixtureRequest) -> None:
    example, keys = request.getfixturevalue(database), sorted(new_name() for _ in range(501))
    for key in keys:
        patiently(partial(example.swap, key, None, "00", 0))
    example.delete_expired()
    assert patiently(lambda: [example.load(keys[0]), example.load(keys[-1])]) == [None, None]
