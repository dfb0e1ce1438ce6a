"""`allow` and `check` with text alone take a shorter way into Rust. Nothing but their speed may show it."""

import inspect
import sys
import uuid
from typing import Any

import pytest

from ratelimit import Decision, Limiter, ManualClock, shared

pytestmark = pytest.mark.parametrize("name", ["allow", "check"])


@pytest.mark.parametrize("key", ["ada", "ä\0", "x" * 100, "\ud800", type("Text", (str,), {})("ada"), b"ada"], ids=ascii)
def test_each_form_of_the_call_answers_alike_and_keeps_nothing(name: str, key: Any) -> None:
    short, general = (Limiter("3/day", clock=ManualClock(), lockout_ms=5) for _ in range(2))
    call = getattr(short, name)
    assert [call(key), call(key, cost=2), call(key)] == [getattr(general, name)(key, cost) for cost in (1, 2, 1)]
    assert short.save() == general.save()

    def held() -> list[int]:
        return [sys.getallocatedblocks(), *map(sys.getrefcount, (key, short, False, Decision))]

    before = held()
    for _ in range(5000):
        call(key)
    assert all(now - then < 2500 for now, then in zip(held(), before, strict=True))


@pytest.mark.parametrize("lockout_ms", [None, 60_000])
def test_a_handle_on_memory_keeps_its_stats_and_lockout(name: str, lockout_ms: int | None) -> None:
    options: dict[str, Any] = {"name": uuid.uuid4().hex, "store": "memory://"}
    other, own = shared("sliding 3/day", **options), shared("sliding 3/day", lockout_ms=lockout_ms, **options)
    call = getattr(own, name)
    assert [bool(made) for made in (call("ada"), call(b"ada", cost=2), call("ada"), call("bob", 4))] == [1, 1, 0, 0]
    assert (own.stats(), other.stats()) == ((2, 1, 0, 1), (0, 0, 0, 0))
    assert other.check("ada").blocked == (lockout_ms is not None)


def test_it_is_a_method_like_the_others(name: str) -> None:
    method = getattr(Limiter, name)
    assert inspect.signature(method) == inspect.signature(Limiter.peek)
    for arguments in ((object(), "ada"), (Limiter("1/day"),)):
        with pytest.raises(TypeError, match=name):
            method(*arguments)
