"""Claims of docs/reference/operations.md that its examples do not show."""

import json

import ratelimit
from ratelimit import Decision, Limiter, ManualClock


def test_a_wait_that_cannot_succeed_is_a_denial_at_once() -> None:
    reports = Limiter("sliding 1/hour", clock=ManualClock())
    assert reports.consume("ada", timeout=5).allowed
    late = reports.consume("ada", timeout=5)
    assert (late.allowed, late.timed_out, late.retry_after_ms) == (False, True, 3_600_000)


def test_a_refusal_is_falsy_but_not_none() -> None:
    logins = Limiter("sliding 1/hour", clock=ManualClock())
    results = [ratelimit.check_all((logins, "ada")) for _ in range(2)]
    assert [result.allowed for result in results] == [True, False]
    assert [result.refusal is not None for result in results] == [False, True]
    assert not results[1].refusal


def test_a_bucket_carries_a_charge_forward() -> None:
    megabytes = Limiter("bucket 100 + 1/second", clock=ManualClock())
    assert megabytes.charge("ada", 130).allowed
    assert megabytes.check("ada").retry_after_ms == 31_000


def test_another_limiter_settles_a_decision_from_json() -> None:
    web, worker = (ratelimit.shared("sliding 60000/day", name="settled-elsewhere", store="memory://") for _ in range(2))
    message = json.dumps(web.check("bob", cost=4000).to_dict())
    assert worker.settle("bob", Decision(**json.loads(message)), 500) == -3500


def test_checks_do_not_extend_a_lockout_and_a_reset_lifts_it() -> None:
    clock = ManualClock()
    searches = Limiter("sliding 2/minute", lockout_ms=900_000, clock=clock)
    assert [searches.allow("eve") for _ in range(3)] == [True, True, False]
    clock.advance(600_000)
    assert searches.check("eve").retry_after_ms == 300_000
    assert searches.reset("eve")
    assert searches.remaining("eve") == 2


def test_used_permits_stay_used_and_refill_at_the_rate_of_the_view() -> None:
    clock = ManualClock()
    slow = Limiter("bucket 10 + 3600/hour", clock=clock)
    fast = slow.with_limits("bucket 1000 + 100/second")
    assert slow.check("ada", cost=10).allowed
    assert fast.remaining("ada") == 990
    clock.advance(100)
    assert (slow.remaining("ada"), fast.remaining("ada")) == (0, 1000)
    assert fast.check("ada", cost=1000).allowed
    assert slow.check("ada").retry_after_ms == 991_000


def test_a_denied_part_leaves_the_others_unchanged() -> None:
    calls, tokens = (Limiter(f"sliding {limit}/minute", clock=ManualClock()) for limit in (500, 60_000))
    parts = (calls, "model"), (tokens, "model", 40_000)
    assert ratelimit.consume_all(*parts, timeout=5).allowed
    assert not ratelimit.consume_all(*parts, timeout=5).allowed
    denied = ratelimit.check_all(*parts)
    assert (denied.index, bool(denied.refusal), calls.remaining("model")) == (1, False, 499)
