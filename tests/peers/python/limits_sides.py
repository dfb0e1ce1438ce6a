"""The guide's example for the library `limits`, before and after its port, with a month and with a failed store."""

import json
import re
from contextlib import closing, contextmanager

import redis
from limits.strategies import STRATEGIES
from porting import GUIDE, manual, run_example, spans
from ports import free_port

SECTION = GUIDE.section("Coming from limits")
STORE_FAILURES = manual.page("docs/guides/migrating.md").section("When the store fails")


def month_policies():
    """Returns the old and the new string, with their quotes."""
    old, new = re.findall(r'`("[^`]*1000/[^`]*")`', SECTION.text)
    return old, new


@contextmanager
def month_before(strategy):
    old, _ = month_policies()
    edits = {'"10/minute"': old, "MovingWindowRateLimiter": STRATEGIES[strategy].__name__}
    may_search = run_example("limits", "py", edits)["may_search"]
    yield lambda _: may_search("ada")


@contextmanager
def month_after():
    _, new = month_policies()
    may_search = run_example("limits", "python", {'"sliding 10/minute"': new})["may_search"]
    yield lambda _: may_search("ada")


def url_without_server():
    return f"redis://127.0.0.1:{free_port()}"


@contextmanager
def outage_before():
    storage = f"RedisStorage({url_without_server()!r})"
    edits = {"import MemoryStorage": "import RedisStorage", "MemoryStorage()": storage}
    may_search = run_example("limits", "py", edits)["may_search"]

    def call(_):
        try:
            return may_search("ada")
        except redis.ConnectionError:  # [exception]
            return False

    yield call


def on_store_error():
    for had, value in STORE_FAILURES.rows():
        if "limits" in re.split(r"[ ,]+", had):
            return json.loads(spans(value)[0])
    raise LookupError(f"{STORE_FAILURES.name}: found no row for limits")


@contextmanager
def outage_after():
    options = f'name="searches", store={url_without_server()!r}, on_store_error={on_store_error()!r}'
    edits = {"Limiter": "shared", '/minute"': f'/minute", {options}'}
    example = run_example("limits", "python", edits)
    with closing(example["searches"]):
        yield lambda _: example["may_search"]("ada")
