"""Limiters in a folder count for all processes."""

import logging
import pickle
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from deadlines import LONG_MS
from interpreter import said

import ratelimit
from ratelimit import Decision, Limiter, ManualClock

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="NOT RUN: a limit in a folder needs Linux")

# Nothing comes back while a test runs.
LIMIT = "bucket 2000 + 1/366d"


def test_processes_together_take_exactly_the_limit(tmp_path: Path) -> None:
    program = f"""
        from ratelimit import Limiter
        limiter = Limiter("{LIMIT}", name="all", path={str(tmp_path)!r}, deadline_ms={LONG_MS})
        print(sum(limiter.allow("ada") for _ in range(1_000)))
    """
    with ThreadPoolExecutor(8) as pool:
        assert sum(map(int, pool.map(said, [program] * 8))) == 2_000
    # The counts stay when all processes have ended.
    assert said(program) == "0\n"


def test_a_fork_shares_the_limit_and_logs_nothing(tmp_path: Path) -> None:
    program = f"""
        import os
        from ratelimit import Limiter
        limiter = Limiter("{LIMIT}", name="fork", path={str(tmp_path)!r}, deadline_ms={LONG_MS})
        children = []
        for _ in range(3):
            if not (child := os.fork()):
                os._exit(sum(limiter.allow("ada") for _ in range(600)) != 600)
            children.append(child)
        assert [os.waitpid(child, 0)[1] for child in children] == [0, 0, 0]
        print(limiter.remaining("ada"), limiter.stats().allowed)
    """
    assert said(program) == "200 0\n"


def test_every_method_works_in_a_folder(tmp_path: Path) -> None:
    limiter = Limiter("5/day; 100/366d", name="a / b", path=tmp_path, max_identities=3)
    decision = limiter.check_at("ada", 1_000, cost=2)
    assert (decision.remaining, decision.degraded) == (3, False)
    assert limiter.peek_at(("ada", b"x"), 1_000).remaining == 4
    assert limiter.refund_at("ada", decision, 1_000) == 2
    assert [bool(made) for made in limiter.check_many(["ada", "bob", "bob"], cost=3)] == [True, True, False]
    assert (limiter.remaining("bob"), len(limiter), limiter.max_identities) == (2, 2, 3)
    assert (limiter.reset("bob"), limiter.reset("bob"), limiter.sweep_at(1_000)) == (True, False, 0)
    assert repr(limiter).endswith(f"max_identities=3, name='a / b', path={str(tmp_path)!r})")
    with limiter.guard("eve"):
        limiter.clear()
    assert (len(limiter), limiter.stats()) == (0, ratelimit.Stats(allowed=4, denied=1, saturated=0, exceeds_limit=0))


def test_a_pickled_limiter_finds_its_folder_from_anywhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    limiter = Limiter(LIMIT, name="pickled", path="limits")
    monkeypatch.chdir("limits")
    pickle.loads(pickle.dumps(limiter)).check("ada", 500)
    assert limiter.remaining("ada") == 1_500


WRONG: list[tuple[dict[str, Any], type[Exception], str]] = [
    ({"name": "a"}, TypeError, "name needs path, the folder that processes share"),
    ({"path": "here"}, TypeError, "path needs name, which separates limits in a folder"),
    ({"path": 3, "name": "a"}, TypeError, "path is int, must be str or os.PathLike"),
    ({"path": "here", "name": 3}, TypeError, "name is int, must be str"),
    ({"path": "here", "name": ""}, ValueError, "name is empty; each shared limit needs a name of its own"),
    ({"path": "here", "name": "a", "clock": ManualClock()}, TypeError, "clock cannot be given with path"),
    ({"path": "here", "name": "a", "max_identities": 0}, ValueError, "max_identities is 0, must be from 1 to"),
    ({"path": "here", "name": "a", "deadline_ms": -1}, ValueError, "deadline_ms is -1, must be an integer from 0 to"),
    ({"path": "here", "name": "a", "on_store_error": "no"}, ValueError, "must be allow, deny or local"),
    ({"path": "/proc/no/such", "name": "a"}, FileNotFoundError, "cannot create the folder /proc/no/such"),
]


@pytest.mark.parametrize(("options", "kind", "says"), WRONG)
def test_a_wrong_option_says_what_to_write(options: dict[str, Any], kind: type[Exception], says: str) -> None:
    with pytest.raises(kind) as raised:
        Limiter("5/minute", **options)
    assert says in str(raised.value)
    assert not Path("here").exists()


@pytest.mark.parametrize("call", [lambda limiter: limiter.save(), lambda limiter: limiter.restore(b"")])
def test_a_limiter_in_a_folder_is_not_saved(call: Callable[[Limiter], Any], tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="keeps its counts in that folder"):
        call(Limiter("5/minute", name="a", path=tmp_path))


def test_one_name_with_two_limits_is_reported(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    first = Limiter("5/minute", name="login", path=tmp_path)
    with caplog.at_level(logging.WARNING, logger="ratelimit"):
        second = Limiter("6/minute", name="login", path=tmp_path)
    assert [vars(record)["ratelimit_warning"] for record in caplog.records] == ["store"]
    assert "they have separate counters" in caplog.text
    assert (first.allow("ada"), second.remaining("ada")) == (True, 6)


def test_a_degraded_decision_says_so() -> None:
    fields: dict[str, Any] = {"policy": 0, "limit": 5, "remaining": 0, "cost": 1, "reset_after_ms": 0, "at_ms": 0}
    decision = Decision(kind="allowed", retry_after_ms=0, **fields, degraded=True)
    assert decision.degraded
    assert decision != Decision(kind="allowed", retry_after_ms=0, **fields)
    assert pickle.loads(pickle.dumps(decision)) == decision
    assert eval(repr(decision)) == decision
