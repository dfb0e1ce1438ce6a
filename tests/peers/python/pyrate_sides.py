"""The guide's example and table for pyrate-limiter, before and after their port."""

import re
import time
from contextlib import contextmanager
from unittest import mock

import pyrate_limiter
from porting import GUIDE, run_example, spans
from ratelimit import RateLimited

SECTION = GUIDE.section("Coming from pyrate-limiter")
OLD_CALL = "try_acquire(name, weight, blocking=False)"


def monotonic_ns():
    return round(time.time() * 1000) * 1_000_000


@contextmanager
def before(weight):
    """Each call of a burst has another name."""
    [constructor] = re.findall(r"# (Limiter\(.*)", SECTION.block("python"))
    with (
        mock.patch("pyrate_limiter.clocks.monotonic_ns", monotonic_ns),
        eval(constructor, dict(vars(pyrate_limiter))) as limiter,
    ):
        yield lambda number: eval(f"limiter.{OLD_CALL}", {"limiter": limiter, "name": f"n{number}", "weight": weight})


@contextmanager
def example_after():
    may_send_mail = run_example("pyrate-limiter", "python")["may_send_mail"]
    yield lambda _: may_send_mail()


def new_calls():
    """Returns the code that returns the result, and the code that raises a denial."""
    allow, guard = spans(SECTION.row(f"`{OLD_CALL}`")[1])
    return allow, guard


def variables(cost):
    return {"limiter": run_example("pyrate-limiter", "python")["mails"], "key": "all", "cost": cost}


@contextmanager
def allow_after(cost):
    allow, _ = new_calls()
    names = variables(cost)
    yield lambda _: eval(f"limiter.{allow}", names)


@contextmanager
def guard_after(cost):
    _, guard = new_calls()
    names = variables(cost)

    def call(_):
        try:
            exec(f"{guard} pass", names)
        except RateLimited:
            return False
        return True

    yield call
