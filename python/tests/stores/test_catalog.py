"""A process warns when an edit of its policy string has left counters behind."""

import subprocess
import sys
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import TypeAlias

import pytest

OLD, NEW = "fixed 100/minute; fixed 10000/month", "fixed 200/minute; fixed 10000/month"
Run: TypeAlias = Callable[[str], tuple[str, str]]


@pytest.fixture(params=["redis", "file"] if sys.platform == "linux" else ["redis"])
def run(request: pytest.FixtureRequest, tmp_path: Path) -> Run:
    """Runs code in a fresh process, with a name and a store in `where`. Returns its output and its log."""
    store = request.getfixturevalue("redis").url if request.param == "redis" else tmp_path.as_uri()
    where = {"name": uuid.uuid4().hex, "store": store}
    start = f"from ratelimit import shared; where = {where}\n"

    def run_code(code: str) -> tuple[str, str]:
        done = subprocess.run([sys.executable, "-c", start + code], capture_output=True, text=True, cwd=tmp_path)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip(), done.stderr

    return run_code


def test_an_edit_warns_once_and_its_advice_restores_the_month(run: Run) -> None:
    assert run(f"shared({OLD!r}, **where).charge('acme', 9000)") == ("", "")
    used, log = run(f"for _ in range(3): used = shared({NEW!r}, **where).usage('acme')[1].used\nprint(used)")
    [warning] = log.splitlines()
    assert used == "0"
    assert "counters and blocks do not apply" in warning
    repair = warning.partition("keep them: write ")[2].replace("...", "**where")
    assert run(f"print({repair}.usage('acme')[1].used)") == ("9000", "")


@pytest.mark.skipif(sys.platform != "linux", reason="it forks")
def test_a_forked_worker_knows_which_limits_its_parent_has_opened(run: Run) -> None:
    both = f"import os; old, new = shared({OLD!r}, **where), shared({NEW!r}, **where)\n"
    run(both + "old.ready(60); new.ready(60)")
    assert "do not apply" not in run(both + "os.wait() if os.fork() else new.ready(60)")[1]
    assert (
        "do not apply"
        in run(f"import os; new = shared({NEW!r}, **where); os.wait() if os.fork() else new.ready(60)")[1]
    )


def test_a_plan_function_may_return_several_policy_strings(run: Run) -> None:
    serve = """
from wsgiref.util import setup_testing_defaults
from ratelimit.web import RateLimit
def hello(environ, start):
    start("200 OK", [])
    return []
app = RateLimit(lambda: plan, key=lambda: "ada", **where).wsgi(hello)
for plan in PLANS:
    setup_testing_defaults(environ := {})
    list(app(environ, lambda status, *_: print(status)))
"""
    assert run(f"PLANS = {[OLD, NEW]}" + serve) == ("200 OK\n200 OK", "")
    assert run(f"PLANS = {[NEW]}" + serve) == ("200 OK", "")
    assert OLD in run(f"shared({NEW!r}, **where).check('ada')")[1]
