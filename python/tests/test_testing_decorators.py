"""`limits_off` and `use_clock` as decorators of tests."""

import asyncio
import inspect
import unittest

import pytest

from ratelimit import Limiter, ManualClock
from ratelimit.testing import limits_off, use_clock

each_decorator = pytest.mark.parametrize(
    ("decorate", "is_active"),
    [
        (limits_off(everything=True), lambda: Limiter("0/day").allow("ada")),
        (use_clock(ManualClock(7)), lambda: Limiter("1/day").check("ada").at_ms == 7),
    ],
    ids=["limits_off", "use_clock"],
)


@each_decorator
def test_an_async_function_runs_inside_the_block(decorate, is_active):
    @decorate
    async def test():
        await asyncio.sleep(0)
        return is_active()

    assert inspect.iscoroutinefunction(test)
    assert [asyncio.run(test()), asyncio.run(test()), is_active()] == [True, True, False]


@each_decorator
@pytest.mark.parametrize("base", [unittest.TestCase, unittest.IsolatedAsyncioTestCase])
def test_a_test_case_runs_with_its_set_up_and_can_fail(decorate, is_active, base):
    seen = []

    @decorate
    class Case(base):
        def setUp(self):
            seen.append(is_active())

        def tearDown(self):
            seen.append(is_active())

        def test_fails(self):
            seen.append(is_active())
            self.fail()

    result = unittest.defaultTestLoader.loadTestsFromTestCase(Case).run(unittest.TestResult())
    assert (len(result.failures), seen, is_active()) == (1, [True] * 3, False)


@each_decorator
def test_a_decorated_base_class_mixes_with_an_async_one(decorate, is_active):
    @decorate
    class Base(unittest.TestCase): ...

    class Case(Base, unittest.IsolatedAsyncioTestCase):
        async def test_async(self):
            assert is_active()

    assert Case("test_async").run().wasSuccessful()


@each_decorator
def test_a_plain_class_keeps_its_tests_and_leaves_its_base_alone(decorate, is_active):
    class Base:
        def test_inherited(self):
            return is_active()

    @decorate
    class Tests(Base):
        test_data = 5
        test_static = staticmethod(is_active)
        test_of_class = classmethod(lambda _: is_active())

        class TestNested(Base): ...

    tests = Tests()
    assert all(
        [tests.test_inherited(), tests.test_static(), tests.test_of_class(), tests.TestNested().test_inherited()]
    )
    assert (Base().test_inherited(), tests.test_data) == (False, 5)


@use_clock(ManualClock(7))
class TestEachTestHasOneBlock(unittest.TestCase):
    limiter = Limiter("1/day")

    def setUp(self):
        assert self.limiter.allow("ada")

    def test_first(self):
        assert not self.limiter.allow("ada")

    test_second = test_first
