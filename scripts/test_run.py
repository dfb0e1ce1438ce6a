"""The runner hides no failure, and lets nothing hang."""

import contextlib
import graphlib
import io
import os
import re
import runpy
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import recipes
import steps
import tools
from recipes import Step
from run import Run, main, reject_unused_args

ABSENT = {"absent-a": tools.Tool("a", "a"), "absent-b": tools.Tool("b", "b")}


def run(**known: Step) -> Run:
    with tempfile.TemporaryDirectory() as logs, contextlib.redirect_stdout(io.StringIO()):
        done = Run(known, Path(logs), jobs=2)
        done.run(list(known))
    return done


@mock.patch.dict(tools.TOOLS, ABSENT)
class Runner(unittest.TestCase):
    def test_a_failure_stops_only_what_needs_it(self) -> None:
        done = run(a=recipes.build("false; echo on"), b=Step("true", "a"), c=Step("echo 3 passed"))
        self.assertEqual([done.results[name].state for name in "abc"], ["FAILED", "not run", "ok"])
        self.assertEqual(done.results["a"].output, "")
        self.assertEqual(done.summary(is_strict=False)[1:], (3, 1))

    def test_a_line_that_fails_fails_its_step_and_the_others_run(self) -> None:
        for line in ("false", "false | cat", "for each in false true; do $each; done"):
            result = run(a=Step(f"{line}\necho on")).results["a"]
            self.assertEqual((result.state, result.output), ("FAILED", "on\n"), line)

    def test_the_passes_of_a_failed_step_are_counted(self) -> None:
        done = run(a=Step("echo '2 failed, 3396 passed, 40 skipped in 90.12s'; false"), b=Step("echo 3 passed; false"))
        self.assertEqual(done.summary(is_strict=False)[1:], (3399, 3))

    def test_in_ci_the_output_ends_with_the_cause_of_each_failure(self) -> None:
        with (
            tempfile.TemporaryDirectory() as target,
            mock.patch.object(tools, "TARGET", Path(target)),
            mock.patch.dict(steps.STEPS, a=Step("echo the cause; false"), b=Step("true")),
            mock.patch.dict(os.environ, CI="true", ARGS=""),
            mock.patch("signal.signal"),
            contextlib.redirect_stdout(io.StringIO()) as output,
        ):
            self.assertEqual(main(["a", "b"]), 1)
        self.assertIn("a:\n    | the cause\nto run again: make a\n", output.getvalue().partition("Summary")[2])

    @mock.patch.dict(os.environ, ARGS="-k refund")
    def test_args_is_rejected_if_tests_are_selected_and_none_uses_it(self) -> None:
        with mock.patch("signal.signal"), self.assertRaisesRegex(SystemExit, "'-k refund', but test-model cannot"):
            main(["test-model"])
        for names in ("build-wheel", "check-rust", "test-redis", "test-javascript", "test-model test-python"):
            reject_unused_args(names.split())

    def test_a_step_follows_another_only_if_that_runs_and_even_if_it_fails(self) -> None:
        done = run(a=Step("true", follows="b absent"), b=Step("sleep 0.2; false"))
        self.assertEqual([(name, each.state) for name, each in done.results.items()], [("b", "FAILED"), ("a", "ok")])

    def test_steps_that_run_alone_come_last_and_one_at_a_time(self) -> None:
        done = run(a=Step("sleep 0.2", runs_alone=True), b=Step("true", runs_alone=True), c=Step("sleep 0.4"))
        self.assertEqual(list(done.results), ["c", "a", "b"])

    def test_a_step_that_another_includes_is_omitted(self) -> None:
        self.assertEqual(list(run(a=Step("true"), b=Step("true", includes="a")).results), ["b"])

    def test_no_step_waits_for_ever(self) -> None:
        graph = {name: f"{step.after} {step.follows}".split() for name, step in steps.STEPS.items()}
        self.assertCountEqual(graphlib.TopologicalSorter(graph).static_order(), steps.STEPS)
        self.assertEqual([name for names in graph.values() for name in names if steps.STEPS[name].runs_alone], [])

    def test_a_step_without_an_end_is_ended(self) -> None:
        self.assertIn("no end after 0 s", run(a=Step("sleep 600", limit_s=0)).results["a"].reason)

    def test_what_did_not_run_is_listed_and_fails_in_ci(self) -> None:
        done = run(a=Step("false", needs="absent-a"), b=Step("echo 'NOT RUN: a part'"))
        lines, _, failed = done.summary(is_strict=False)
        self.assertRegex("\n".join(lines), r"(?s)not run needs absent-a.*not run a part")
        self.assertEqual((failed, done.summary(is_strict=True)[2]), (0, 2))

    def test_a_user_gets_one_command_and_nothing_is_installed(self) -> None:
        with (
            mock.patch.object(os, "geteuid", return_value=1000),
            mock.patch("shutil.which", return_value="found"),
            mock.patch.object(tools, "attempt") as attempt,
        ):
            tools.install(list(ABSENT))
            [line] = tools.advice(ABSENT)
        attempt.assert_not_called()
        self.assertRegex(line, r"^(sudo apt-get|brew) install .*a b$")

    def test_of_two_names_for_a_package_the_one_that_apt_offers_is_installed(self) -> None:
        for description, expected in (("Package: old", "old more"), ("", "new more")):
            with (
                mock.patch.dict(tools.TOOLS, renamed=tools.Tool("old|new more")),
                mock.patch("shutil.which", return_value="found"),
                mock.patch.object(tools, "shell", return_value=mock.Mock(stdout=description)),
            ):
                self.assertEqual(tools.packages("renamed"), expected)

    def test_versions_are_compared_as_numbers(self) -> None:
        for report, minimum, is_enough in (
            ("rustc 1.99.0 (20ddd0171 2026-11-25)", "1.100", False),
            ("rustc 1.100.0 (20ddd0171 2026-11-25)", "1.100", True),
            ("v24.30.0", "26", False),
            ("v26.0.0", "26", True),
            ("", "26", False),
        ):
            probe = tools.has_version(f"echo '{report}'", minimum)
            self.assertEqual(tools.shell(probe).returncode == 0, is_enough, report)

    def test_an_old_python_and_windows_are_told_what_to_use(self) -> None:
        script = str(tools.ROOT / "scripts/run.py")
        for patch, advice in (
            (mock.patch.object(sys, "version_info", (3, 9, 18)), "needs 3.10"),
            (mock.patch.object(sys, "platform", "win32"), "WSL"),
        ):
            with patch, self.assertRaisesRegex(SystemExit, advice):
                runpy.run_path(script)

    def test_make_lists_every_test_and_every_tool_is_known(self) -> None:
        listed = re.findall(r"^(test-[a-z-]+): ##", (tools.ROOT / "Makefile").read_text(), re.MULTILINE)
        groups = ["test-all", "test-rest", "test-burst", "test-platforms", "test-manual"]
        others = [*groups, "test-recovery", "test-fresh"]
        self.assertEqual(
            set(listed), {*steps.TEST, *steps.REST, *steps.NEWEST, *steps.BURST, *steps.PLATFORMS, *others}
        )
        for step in steps.STEPS.values():
            self.assertLessEqual(set(f"{step.needs} {step.wants}".split()), set(tools.TOOLS))
