"""A failure is shown first, and all tests are counted, in the real output of each test runner."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import reports
from tools import TARGET

# In each program two tests pass, one fails with the message "the cause", and many are skipped after it.
RUST = """#[test] fn a() {} #[test] fn b() {} #[test] fn broken() { panic!("the cause") }""" + "".join(
    f"#[test] #[ignore] fn skipped_{number}() {{}}" for number in range(100)
)
PYTHON = """import logging, unittest
class Tests(unittest.TestCase):
    def test_a(self): pass
    def test_b(self): pass
    def test_broken(self):
        logging.error("a log line")
        self.fail("the cause")
for number in range(100):
    setattr(Tests, f"test_skipped_{number}", lambda self, reason=f"reason {number}": self.skipTest(reason))
"""
JAVASCRIPT = """import { test } from "node:test";
test("a", () => {}); test("b", () => {}); test("broken", () => { throw new Error("the cause"); });
for (let number = 0; number < 100; number++) test(`skipped ${number}`, { skip: true }, () => {});
"""


def output_of(command: str, name: str, program: str) -> str:
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, name).write_text(program)
        merged = f"{{ {command}; }} 2>&1"
        return subprocess.run(merged, shell=True, cwd=directory, capture_output=True, text=True).stdout


class Reports(unittest.TestCase):
    def assert_is_read(self, output: str) -> None:
        # A step can run another program afterwards.
        lines = reports.excerpt(output + "more output\n" * 100)
        self.assertIn("broken", lines[0], output)
        self.assertIn("the cause", "\n".join(lines))
        self.assertNotRegex("\n".join(lines), r"SKIPPED|skipped.\d")
        self.assertEqual(reports.totals(output), (2, 1))

    def test_cargo(self) -> None:
        self.assert_is_read(output_of("rustc --test tests.rs && ./tests", "tests.rs", RUST))

    def test_pytest(self) -> None:
        self.assert_is_read(output_of(f'"{TARGET}/python/venv/bin/pytest" -q -rsfE', "test_it.py", PYTHON))

    def test_unittest(self) -> None:
        self.assert_is_read(output_of(f'"{sys.executable}" -m unittest', "test_it.py", PYTHON))

    def test_node(self) -> None:
        self.assert_is_read(output_of("node --test --test-reporter=spec it.test.mjs", "it.test.mjs", JAVASCRIPT))

    def test_a_compiler_error_is_shown_although_other_output_follows(self) -> None:
        output = output_of("rustc main.rs; seq 100", "main.rs", "fn main() { broken() }")
        self.assertIn("cannot find function `broken`", reports.excerpt(output)[0])

    def test_the_totals_of_several_programs_are_added(self) -> None:
        output = "C: 7 passed, 1 failed\nC hosts: 20 passed, 0 failed\n1 failed, 300 passed, 2 errors in 1.00s\n"
        # These are the assertions of one test.
        output += "vectors: 7407 passed, 1 failed\n"
        self.assertEqual(reports.totals(output), (327, 4))

    def test_a_long_report_keeps_its_end(self) -> None:
        output = "failures:\n" + "a frame\n" * 500 + "the cause\ntest result: FAILED"
        lines = reports.excerpt(output)
        self.assertEqual((len(lines), lines[-2]), (reports.HEAD_LINES + 1 + reports.TAIL_LINES, "the cause"))

    def test_without_a_report_the_end_of_the_output_is_shown(self) -> None:
        lines = [str(number) for number in range(100)]
        self.assertEqual(reports.excerpt("\n".join(lines)), lines[-reports.TAIL_LINES :])
