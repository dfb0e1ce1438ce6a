"""The forms that raise: `with`, `async with`, and the decorators."""

import asyncio
import functools
import inspect
from collections.abc import AsyncIterator, Iterator
from typing import Any

import pytest

import ratelimit
from ratelimit import Limiter, ManualClock, RateLimited


def limiter(text: str = "2/minute") -> Limiter:
    return Limiter(text, clock=ManualClock(15_000))


def test_a_guard_takes_permits_at_the_start_or_raises_with_the_decision() -> None:
    two = limiter()
    with two.guard("ada") as decision:
        assert (decision.kind, decision.remaining) == ("allowed", 1)
    guard = two.guard(("ada", b"x"), cost=2)
    with guard:
        pass
    with pytest.raises(RateLimited) as refused, guard:
        raise AssertionError("not reached")
    assert refused.value.decision == two.peek_at(("ada", b"x"), 15_000, 2)
    assert (refused.value.key, refused.value.retry_after) == (("ada", b"x"), 45.0)
    assert str(refused.value) == "denied: the limit is 2, try again in 45 s"


def test_permits_stay_taken_if_the_block_raises() -> None:
    two = limiter()
    with pytest.raises(LookupError), two.guard("ada"):
        raise LookupError
    assert two.remaining("ada") == 1


def test_a_cost_above_the_limit_raises_that_waiting_does_not_help() -> None:
    with pytest.raises(RateLimited, match=r"^exceeds_limit: the limit is 2, waiting does not help$") as refused:
        limiter().guard("ada", 3).__enter__()
    assert refused.value.retry_after is None


def test_the_message_has_the_exact_wait() -> None:
    for now_ms, wait in ((1, "2591999.999"), (1_990, "2591998.01"), (2_000, "2591998"), (2_591_999_999, "0.001")):
        clock = ManualClock()
        month = Limiter("1/30d", clock=clock)
        month.check("ada")
        clock.set(now_ms)
        with pytest.raises(RateLimited, match=rf"^denied: the limit is 1, try again in {wait} s$"):
            month.guard("ada").__enter__()


def test_a_guard_works_in_coroutines() -> None:
    two = limiter()

    async def run() -> int:
        async with two.guard("ada", 2) as decision:
            assert decision
        with pytest.raises(RateLimited):
            async with two.guard("ada"):
                raise AssertionError("not reached")
        return two.remaining("ada")

    assert asyncio.run(run()) == 0


def test_calls_of_a_decorated_function_count_together() -> None:
    two = limiter()

    @two.limit()
    def call(word: str) -> str:
        """Calls."""
        return word

    assert [call("a"), call("b")] == ["a", "b"]
    with pytest.raises(RateLimited) as refused:
        call("c")
    assert refused.value.key == f"{__name__}.test_calls_of_a_decorated_function_count_together.<locals>.call"
    assert (call.__name__, call.__doc__) == ("call", "Calls.")
    assert str(inspect.signature(call)) == "(word: str) -> str"


def test_key_and_cost_are_values_or_functions_of_the_arguments() -> None:
    ten = limiter("10/minute")

    @ten.limit(key=lambda user, *_, **__: ("user", user), cost=lambda user, size=1: size)
    def upload(user: str, size: int = 1) -> int:
        return size

    @ten.limit(key="fixed", cost=4)
    def other() -> None: ...

    upload("ada", size=7)
    upload("bob")
    other()
    keys: list[ratelimit.Key] = [("user", "ada"), ("user", "bob"), "fixed"]
    assert [ten.remaining(key) for key in keys] == [3, 9, 6]
    with pytest.raises(RateLimited):
        upload("ada", 4)


def test_the_key_function_of_a_method_gets_its_object() -> None:
    one = limiter("1/minute")

    class Client:
        def __init__(self, name: str) -> None:
            self.name = name

        @one.limit(key=lambda self: self.name)
        def call(self) -> str:
            return self.name

    assert Client("a").call() + Client("b").call() == "ab"
    with pytest.raises(RateLimited):
        Client("a").call()


def test_a_callable_without_a_name_needs_a_key() -> None:
    one = limiter("1/minute")
    nameless = functools.partial(int, "7")
    limited = one.limit(key="x")(nameless)
    assert limited() == 7
    with pytest.raises(RateLimited):
        limited()
    with pytest.raises(TypeError, match=r"^key is left out, must be given: partial has no name to count by$"):
        one.limit()(nameless)
    wrong: Any = classmethod(int)
    with pytest.raises(TypeError, match=r"^function is classmethod, must be callable$"):
        one.limit()(wrong)


def test_a_decorated_coroutine_function_takes_permits_when_it_runs() -> None:
    one = limiter("1/minute")

    @one.limit(key="x")
    async def call(word: str) -> str:
        return word

    assert inspect.iscoroutinefunction(call)

    async def run() -> str:
        waiting = call("never")
        assert one.remaining("x") == 1
        first = await call("word")
        with pytest.raises(RateLimited):
            await waiting
        return first

    assert asyncio.run(run()) == "word"


def test_generators_are_limited_when_they_are_called() -> None:
    one = limiter("1/minute")

    @one.limit(key="plain")
    def numbers() -> Iterator[int]:
        yield 1

    @one.limit(key="async")
    async def later() -> AsyncIterator[int]:
        yield 1

    async def collect() -> list[int]:
        return [number async for number in later()]

    assert [*numbers(), *asyncio.run(collect())] == [1, 1]
    with pytest.raises(RateLimited):
        numbers()
    with pytest.raises(RateLimited):
        later()


def test_ratelimit_limit_makes_a_limiter_for_each_function() -> None:
    @ratelimit.limit("1/minute", key="x", clock=ManualClock())
    def one() -> str:
        return "one"

    @ratelimit.limit("1/minute", key="x", clock=ManualClock())
    def two() -> str:
        return "two"

    assert one() + two() == "onetwo"
    with pytest.raises(RateLimited):
        one()


def test_a_wrong_policy_raises_when_the_decorator_is_made() -> None:
    with pytest.raises(ValueError, match="policies: expected"):
        ratelimit.limit("1/fortnight")


def test_two_functions_with_the_same_name_count_separately() -> None:
    five = limiter("5/day")

    @five.limit()
    def index() -> str:
        return "first"

    first = index

    @five.limit()
    def index() -> str:  # type: ignore[no-redef]
        return "second"

    assert [first() for _ in range(5)] == ["first"] * 5
    assert [index() for _ in range(5)] == ["second"] * 5
    for one in (first, index):
        with pytest.raises(RateLimited):
            one()


@pytest.mark.parametrize("cost", [1, 2])
def test_a_refusal_is_made_again_from_the_text_that_a_task_queue_stores(cost: int) -> None:
    limiter = Limiter("sliding 1/day")
    limiter.check("ada")
    refused = RateLimited(limiter.check("ada", cost), "ada")
    # Celery writes the repr of each argument that JSON cannot hold.
    again = RateLimited(repr(refused.args[0]), refused.args[1])
    assert (again.decision, again.retry_after, str(again)) == (refused.decision, refused.retry_after, str(refused))
    assert str(RateLimited("other text", "ada")) == "other text"


def test_a_guard_that_is_only_tested_warns() -> None:
    with pytest.warns(RuntimeWarning, match="limits nothing: write `with`"):
        assert ratelimit.Limiter("0/day").guard("ada")
