"""The examples in the documentation work, and the stub has the same documentation as the module."""

import ast
import doctest
import inspect
import re
import runpy
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import manual
import pytest
from conftest import PATIENCE_S, free_port
from django.conf import settings
from extract_python import RECIPE_PAGES

import ratelimit
from ratelimit import _ratelimit
from ratelimit.testing import ManualClock, use_clock

SOURCES = Path(__file__).parents[2] / "ratelimit"
FLAGS = doctest.ELLIPSIS | doctest.IGNORE_EXCEPTION_DETAIL
DOCUMENTED = (ast.Module, ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)


def documented(path: Path) -> dict[str, str]:
    """Returns the docstrings of a file by the names of their objects."""
    found: dict[str, str] = {}

    def visit(node: ast.AST, name: str) -> None:
        if isinstance(node, DOCUMENTED) and (text := ast.get_docstring(node)):
            found.setdefault(name, text)
        for child in ast.iter_child_nodes(node):
            if isinstance(child, DOCUMENTED):
                visit(child, f"{name}.{child.name}".lstrip("."))

    visit(ast.parse(path.read_text(encoding="utf-8")), "")
    return found


PIECES = {
    f"{path.relative_to(SOURCES)}:{name}": text
    for path in sorted([*SOURCES.rglob("*.py"), *SOURCES.rglob("*.pyi")])
    for name, text in documented(path).items()
    if ">>>" in text
}


@pytest.mark.parametrize("name", PIECES)
def test_an_example_in_the_documentation_is_true(name: str) -> None:
    names = {public: getattr(ratelimit, public) for public in ratelimit.__all__}
    test = doctest.DocTestParser().get_doctest(PIECES[name], names, name, None, None)
    report: list[str] = []
    # No window may end within an example. Only one that waits for permits needs the time to pass.
    waits = any("consume" in example.source for example in test.examples)
    with nullcontext() if waits else use_clock(ManualClock()):
        outcome = doctest.DocTestRunner(optionflags=FLAGS).run(test, out=report.append)
    assert outcome.attempted > 0
    assert outcome.failed == 0, "".join(report)


def test_there_are_examples() -> None:
    assert len(PIECES) >= 10


NEEDS_MORE = re.compile(r"import openai|from ninja|from mcp|\.drf\b")
"""Only requirements-all.txt has these packages."""
ROOT = SOURCES.parents[1]
PAGES = {
    page.name: page.program("python")
    for page in manual.pages()
    if page.name not in RECIPE_PAGES  # The tests in web/ paste their blocks one by one.
    if page.name != "docs/guides/job-queues.md"  # tests/queues runs it with a worker.
    if page.fences("python")
}


@pytest.mark.parametrize(
    "page", [pytest.param(page, marks=pytest.mark.slow) if NEEDS_MORE.search(PAGES[page]) else page for page in PAGES]
)
def test_the_python_blocks_of_a_page_are_one_program_that_runs(
    page: str,
    request: pytest.FixtureRequest,
    caplog: pytest.LogCaptureFixture,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
) -> None:
    # A page may create files, whose counts must not reach the next run.
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(ROOT / "examples/streams")  # The guide to AI APIs imports its example.
    # A page may set the level, which this restores after the test.
    caplog.set_level("NOTSET", "ratelimit")
    program = re.sub("redis://localhost:6379", lambda _: request.getfixturevalue("redis").url, PAGES[page])
    # A cluster has one member, on loopback.
    program = re.sub(r"(app-\d\.internal|0\.0\.0\.0):7946", f"127.0.0.1:{free_port()}", program)
    Path("secret").write_text("s" * 32)
    program = program.replace("/run/secret", "secret")
    program = re.sub(r"\.ready\((timeout=\d+)?\)", f".ready({PATIENCE_S})", program)
    # Ninja reads the settings at import.
    if "from ninja" in program and not settings.configured:
        settings.configure()
    exec(compile(program, page, "exec"), {"__name__": "page"})


def test_the_example_program_does_what_it_says(capsys: pytest.CaptureFixture[str]) -> None:
    with use_clock(ManualClock()):
        runpy.run_path(str(ROOT / "examples/python-login/login.py"), run_name="__main__")
    assert capsys.readouterr().out.splitlines() == [
        *["wrong name or password"] * 5,
        "try again in 600 s",
        "welcome",
    ]


def test_there_are_pages_with_python() -> None:
    assert set(PAGES) >= {
        "README.md",
        "docs/languages/python.md",
        "docs/quickstart/python.md",
        "python/README.md",
        "python/ratelimit/usage-rules.md",
    }


def test_the_stub_has_the_same_documentation_as_the_module() -> None:
    stub = documented(SOURCES / "_ratelimit.pyi")
    said: dict[str, str] = {}

    def listen(thing: Any, name: str) -> None:
        text = inspect.getdoc(getattr(thing, "__func__", thing))
        if text and not name.rpartition(".")[2].startswith("__"):
            said[name] = text

    for name in _ratelimit.__all__:
        thing = getattr(_ratelimit, name)
        if callable(thing):
            listen(thing, name)
        if isinstance(thing, type):
            for member in vars(thing):
                listen(inspect.getattr_static(thing, member), f"{name}.{member}")
    assert len(said) > 40
    assert {name: text for name, text in stub.items() if name} == said


def test_every_public_name_is_documented() -> None:
    things = [getattr(ratelimit, name) for name in ratelimit.__all__]
    for thing in filter(callable, things):
        if not hasattr(thing, "__args__"):
            assert inspect.getdoc(thing), thing
