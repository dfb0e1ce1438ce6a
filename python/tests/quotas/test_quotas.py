"""Views, true costs, blocks and check_all, in every store."""

import asyncio
import pickle
import sys
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import trio
from conftest import Redis, eventually
from interpreter import said
from prometheus_client import CollectorRegistry
from swap_table import Table

import ratelimit
from ratelimit import Limiter, ManualClock, RateLimited, acheck_all, aconsume_all, check_all, consume_all, shared
from ratelimit.metrics.prometheus import LimiterCollector

Make = Callable[..., Any]
FOLDERS = ["path", "file"] * (sys.platform == "linux")


@pytest.fixture(params=["plain", "memory", "redis", "through", "swap", "cluster", *FOLDERS])
def make(request: pytest.FixtureRequest, tmp_path: Path) -> Make:
    """Makes limiters with counts of their own."""
    if request.param == "plain":
        return Limiter
    if request.param == "path":
        return lambda text, **options: Limiter(text, name=uuid.uuid4().hex, path=tmp_path, **options)
    store = {
        "memory": lambda: "memory://",
        "file": tmp_path.as_uri,
        "cluster": lambda: "cluster://?listen=127.0.0.1:0",
        "redis": lambda: request.getfixturevalue("redis").url,
        "through": lambda: ratelimit.redis_through(request.getfixturevalue("client").execute_command),
        "swap": Table().store,
    }[request.param]()
    return lambda text, **options: shared(text, name=uuid.uuid4().hex, store=store, **options)


def test_a_view_judges_the_same_counts(make: Make) -> None:
    api = make("sliding 50/day")
    assert (api.allow("ada", 50), api.with_limits("sliding 40/day").allow("ada")) == (True, False)
    view = api.with_limits("sliding 1/day").with_limits([ratelimit.Policy("sliding 60/day")])
    decision = view.consume("ada", timeout=60)
    assert (decision.limit, decision.remaining, api.remaining("ada")) == (60, 9, 0)
    assert isinstance(view, type(api))
    assert repr(view) == f"{api!r}.with_limits('sliding 60/day')"
    registry = CollectorRegistry()
    registry.register(LimiterCollector({"api": api}))
    assert registry.get_sample_value("ratelimit_decisions_total", {"limiter": "api", "kind": "allowed"}) == 2
    assert view.stats() == (2, 1, 0, 0)
    del api, registry
    assert view.remaining("ada") == 9


def test_costs_are_booked_and_keys_are_blocked(make: Make) -> None:
    tokens = make("bucket 100 + 1/day")
    assert (tokens.settle("ada", tokens.check("ada", 80), 30), tokens.charge("ada", 20).remaining) == (-50, 50)
    assert (tokens.block("ada", seconds=3600).blocked, tokens.allow("ada"), tokens.reset("ada")) == (True, False, True)

    async def run() -> None:
        assert await tokens.asettle("ada", await tokens.acheck("ada", 10), 30) == 20
        assert (await tokens.acharge("ada", 20)).remaining == 50
        assert (await tokens.ablock("ada", ms=3_600_000)).blocked
        await tokens.areset("ada")

    asyncio.run(run())
    trio.run(run)


def test_a_lockout_holds_for_views(make: Make) -> None:
    logins = make("sliding 5/hour", lockout_ms=86_400_000)
    assert [logins.with_limits("sliding 1/hour").allow("ada") for _ in range(2)] == [True, False]
    refused = logins.check("ada")
    assert (refused.blocked, refused.retry_after > 3600) == (True, True)


def test_all_parts_are_taken_or_none(make: Make) -> None:
    first, second = make("sliding 10/day"), Limiter("sliding 5/day")
    parts = (first, ("ada", 1)), (second, "ada", 4)
    got = check_all(*parts)
    assert (got.allowed, got.refusal, got.index, [one.remaining for one in got.decisions]) == (True, None, None, [9, 1])
    assert pickle.loads(pickle.dumps(got)) == got
    for got in (check_all(*parts), trio.run(acheck_all, *parts), consume_all(*parts, timeout=60)):
        assert (bool(got), got.index, len(got.decisions)) == (False, 1, 0)
    assert (got.refusal.timed_out, first.remaining(("ada", 1))) == (True, 9)
    fast = make("bucket 1 + 50/second")
    assert all(asyncio.run(aconsume_all((first, "bob"), (fast, "bob"), timeout=60)) for _ in range(3))
    assert first.remaining("bob") == 7


@pytest.mark.parametrize("begin", [acheck_all, lambda *parts: aconsume_all(*parts, timeout=None)])
def test_a_cancelled_task_takes_nothing(redis: Redis, begin: Make) -> None:
    near, far = Limiter("sliding 5/day"), shared("sliding 5/day", name=uuid.uuid4().hex, store=redis.url)
    far.ready(60)

    async def run() -> None:
        with redis.stopped():
            task = asyncio.ensure_future(begin((near, "ada"), (far, "ada")))
            await asyncio.sleep(0)
            assert near.remaining("ada") == 4
            task.cancel()
            await asyncio.wait([task])
        assert near.remaining("ada") == 5
        await eventually(lambda: far.remaining("ada") == 5)

    asyncio.run(run())


def test_a_function_is_the_store_of_the_last_part_only() -> None:
    async def increment(*_: object) -> int:
        return 2

    near, own = Limiter("sliding 5/day"), shared("1/day", name="own", store=increment)
    assert asyncio.run(acheck_all((near, "ada"), (own, "ada"))).index == 1
    assert asyncio.run(acheck_all((near, "ada"), (own.with_limits("2/day"), "ada")))
    with pytest.raises(TypeError, match="await acheck_all"):
        check_all((near, "ada"), (own, "ada"))
    for unsupported in (
        lambda: check_all((own, "ada"), (near, "ada")),
        lambda: own.charge("ada", 1),
        lambda: shared("1/day", name="own", store=increment, lockout_ms=1),
    ):
        with pytest.raises(ValueError, match=r"store|function"):
            unsupported()
    assert near.remaining("ada") == 4


@pytest.mark.parametrize("make", ["redis", *FOLDERS], indirect=True)
def test_a_view_keeps_its_counts_in_other_processes(make: Make) -> None:
    api = make("sliding 2/day", lockout_ms=3_600_000)
    api.check("ada", 2)
    program = f"""
        import os, pickle
        view = pickle.loads({pickle.dumps(api.with_limits("sliding 9/day"))!r})
        view.check("ada")
        if not (child := os.fork()):
            os._exit(view.check("ada").remaining * 10 + view.with_limits("sliding 7/day").check("ada").remaining)
        print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), view.remaining("ada"), view.check("ada", 5).blocked)
    """
    assert said(program) == "52 4 True\n"


def test_views_in_memory_warn_once_of_a_fork() -> None:
    program = """
        import os, ratelimit
        api = ratelimit.Limiter("5/day")
        os.wait() if os.fork() else [api.with_limits("9/day").check("ada") for _ in range(3)]
    """
    assert said(program).count("has forked") == 1


def test_a_block_shows_in_every_form_of_a_decision() -> None:
    limiter = Limiter("5/day", clock=ManualClock())
    assert [limiter.block("ada", seconds=wait).retry_after_ms for wait in (0.0001, 1.1, 4.03)] == [1, 1100, 4030]
    refused = limiter.check("ada")
    assert pickle.loads(pickle.dumps(refused)).blocked
    assert eval(repr(refused), vars(ratelimit)).blocked
    assert list(limiter.check_many(np.array([b"ada", b"bob"])).blocked) == [True, False]


def test_a_decorator_takes_a_view_or_a_lockout() -> None:
    api = Limiter("sliding 1/day")
    by_plan = ratelimit.limit(lambda permits: api.with_limits(f"sliding {permits}/day"), key="ada")(abs)
    of_view = ratelimit.limit(api.with_limits("sliding 3/day"), key="ada")(abs)
    locking = ratelimit.limit("sliding 1/day", lockout_ms=3_600_000)(abs)
    assert (by_plan(1), by_plan(2), of_view(0), locking(0)) == (1, 2, 0, 0)
    for function, limit in ((by_plan, 2), (of_view, 3), (locking, 1)):
        with pytest.raises(RateLimited, match=f"the limit is {limit}") as raised:
            function(2)
        assert raised.value.decision.blocked == (function is locking)


@pytest.mark.parametrize(
    ("call", "error", "message"),
    [
        ("api.with_limits('5/hour')", ValueError, "policies is "),
        ("api.with_limits(None)", TypeError, "policies is NoneType"),
        ("pickle.dumps(api.with_limits('sliding 9/day'))", TypeError, "memory of this process"),
        ("api.charge('ada', 0)", ValueError, "cost is 0"),
        ("api.charge_at('ada', None, 1)", TypeError, "now_ms is None"),
        ("api.settle('ada', True, 1)", TypeError, "must be a Decision"),
        ("api.settle('ada', api.peek('ada'), -1)", ValueError, "cost is .*-1.* 0 to"),
        ("api.block('ada', ms=0.5)", TypeError, "ms is 0.5, must be an integer from 1 "),
        ("api.block('ada')", TypeError, "give seconds or ms"),
        ("api.block('ada', seconds=1, ms=1)", TypeError, "not both"),
        ("api.block('ada', seconds='30')", TypeError, "seconds is '30'"),
        ("api.block('ada', seconds=0)", ValueError, "seconds is 0"),
        ("api.block('ada', seconds=float('nan'))", ValueError, "seconds is nan"),
        ("api.block('ada', seconds=1_800_000_000)", ValueError, "seconds is 1800000000.*366 days"),
        ("api.block('ada', ms=-1)", ValueError, "ms is .*-1.*366 days"),
        ("Limiter('1/day', lockout_ms=0)", ValueError, "366 days.*lockout_ms"),
        ("shared('1/day', name='a', store='memory://', lockout_ms=1.5)", TypeError, "lockout_ms is 1.5"),
        ("check_all([(api, 'ada'), (api, 'bob')])", TypeError, r"part 0 is list.*\*parts"),
        ("check_all((api, 'ada'), ('bob', api))", TypeError, r"part 1 is \(str, Limiter\)"),
        ("check_all((api, 'ada'), (api, None))", TypeError, "key is None"),
        ("check_all((api, 'ada'), (api.with_limits('sliding 9/day'), 'ada'))", ValueError, "policies is "),
        ("ratelimit.limit(abs)", TypeError, "needs key"),
        ("ratelimit.limit(str, key='ada')(abs)(1)", TypeError, "returned str"),
        ("ratelimit.limit(api, lockout_ms=1)", TypeError, "made already"),
    ],
)
def test_a_wrong_argument_is_named_and_changes_nothing(call: str, error: type[Exception], message: str) -> None:
    api = Limiter("sliding 5/day")
    with pytest.raises(error, match=message):
        eval(call)
    assert len(api) == 0
