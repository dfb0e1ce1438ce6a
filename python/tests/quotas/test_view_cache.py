"""`with_limits` caches its views by policy string."""

import copy
import gc
import pickle
import sys
import uuid
import weakref
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from ratelimit import Limiter, SharedLimiter, shared


@pytest.fixture(params=["plain", "memory"])
def kind(request: pytest.FixtureRequest) -> str:
    return str(request.param)


def create(kind: str) -> Limiter | SharedLimiter:
    text = "sliding 5/day"
    return Limiter(text) if kind == "plain" else shared(text, name=uuid.uuid4().hex, store="memory://")


@pytest.mark.slow
def test_each_string_gets_its_own_limit_and_the_cache_is_bounded(kind: str) -> None:
    api = create(kind)
    view = api.with_limits("sliding 9/day")
    assert api.with_limits("sliding 9/day") is view is view.with_limits("sliding 9/day")
    views: weakref.WeakSet[Any] = weakref.WeakSet(api.with_limits(f"sliding {n}/day") for n in range(2000))
    assert len(views) <= 256
    limits = [*range(1, 600)] * 4
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(lambda n: api.with_limits(f"sliding {n}/day").check("ada").limit, limits)) == limits


def test_a_long_string_is_not_kept(kind: str) -> None:
    api, texts = create(kind), ["sliding 9/day".ljust(length) for length in (256, 257)]
    assert [api.with_limits(text) is api.with_limits(text) for text in texts] == [True, False]


def test_views_do_not_keep_their_limiter_alive(kind: str) -> None:
    closed, dropped = create(kind), create(kind)
    assert [api.with_limits("sliding 9/day").check("ada").remaining for api in (closed, dropped)] == [8, 8]
    witnesses = weakref.ref(closed), weakref.ref(dropped)
    closed.close()
    del closed, dropped
    assert witnesses[0]() is None
    gc.collect()
    assert witnesses[1]() is None


@pytest.mark.skipif(sys.platform != "linux", reason="NOT RUN: the file store needs Linux")
def test_a_copy_has_views_and_stats_of_its_own(tmp_path: Path) -> None:
    api = shared("sliding 5/day", name="api", store=tmp_path.as_uri())
    api.with_limits("sliding 9/day")
    for other in (copy.copy(api), pickle.loads(pickle.dumps(api))):
        assert other.with_limits("sliding 9/day").allow("ada")
        assert (other.stats().allowed, api.stats().allowed) == (1, 0)
