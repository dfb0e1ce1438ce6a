"""No test is left out of CI by the way that it is marked or placed, and a release waits for nothing unstable."""

import json
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import recipes
import steps
from tools import ROOT


def run_ignored(source: str) -> "subprocess.CompletedProcess[str]":
    """Compiles Rust tests, and runs those that are marked as slow."""
    with tempfile.TemporaryDirectory() as directory:
        program = f"{directory}/tests"
        subprocess.run(["rustc", "--test", "-o", program, "-"], input=source, text=True, check=True)
        target = {"name": "tests", "src_path": "main.rs"}
        built = {"executable": program, "manifest_path": program, "profile": {"test": True}, "target": target}
        command = [sys.executable, f"{ROOT}/scripts/ignored_tests.py", "--reason", "slow"]
        return subprocess.run(command, input=json.dumps(built), text=True, capture_output=True)


class Selection(unittest.TestCase):
    def test_only_rust_tests_with_the_exact_reason_run(self) -> None:
        done = run_ignored("""
            #[test] #[ignore = "slow"] fn a() {}
            #[test] #[ignore = "slow"] #[should_panic] fn b() { panic!() }
            #[test] #[ignore = "slow, needs redis"] fn aa() { panic!() }
            #[test] #[ignore = "manual: writes a fixture"] fn c() { panic!() }
            #[test] #[ignore = "burst"] fn e() { panic!() }
            #[test] fn d() { panic!() }""")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("2 passed", done.stdout)

    def test_a_failure_an_unknown_reason_and_no_match_fail_the_step(self) -> None:
        for source, message in (
            ('#[test] #[ignore = "slow"] fn a() { panic!() }', "main.rs has failed"),
            ('#[test] #[ignore = "needs reddis"] fn a() {}', 'a is ignored for "needs reddis"'),
            ("#[test] #[ignore] fn a() {}", 'a is ignored for ""'),
            ("#[test] fn a() {}", "no test matches"),
        ):
            done = run_ignored(source)
            self.assertEqual(done.returncode, 1)
            self.assertIn(message, done.stderr)

    def test_a_library_without_a_test_program_has_no_unit_tests(self) -> None:
        packages = json.loads(
            subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"], cwd=ROOT)
        )
        for package in packages["packages"]:
            sources = Path(package["manifest_path"]).with_name("src")
            is_tested = any(each["test"] and Path(each["src_path"]).parent == sources for each in package["targets"])
            # Their steps select the test program explicitly.
            if not is_tested and package["name"] not in ("ratelimit-loom", "xtask"):
                found = [file for file in sources.rglob("*.rs") if re.search(r"#\[(tokio::)?test\b", file.read_text())]
                self.assertEqual(found, [], f"remove `test = false` from {package['manifest_path']}")

    def test_a_step_runs_each_directory_of_javascript_tests(self) -> None:
        scripts = [step.script for step in (steps.TEST | steps.REST | steps.BURST | steps.PACKAGES).values()]
        files = subprocess.check_output(["git", "ls-files", "*.test.mjs"], cwd=ROOT / "node/test", text=True).split()
        self.assertTrue(files)
        for directory in {Path(file).parts[0] for file in files} - {"runtimes"}:
            self.assertIn(recipes.node_test(directory), scripts)
        for half in ("runtimes --without=runtimes/manual", "runtimes/manual"):
            self.assertIn(recipes.node_test(half), scripts)

    def test_each_group_names_known_steps_once(self) -> None:
        for group, names in steps.GROUPS.items():
            self.assertCountEqual(names, steps.STEPS.keys() & names, group)

    def test_the_burst_tests_run_before_a_release_but_no_publishing_workflow_waits_for_them(self) -> None:
        def steps_in(name: str) -> set[str]:
            words = re.findall(r"[a-z-]+", (ROOT / name).read_text())
            return {step for word in words for step in steps.GROUPS.get(word, [word])}

        self.assertLessEqual(set(steps.BURST), set(steps.GROUPS["release-check"]))
        self.assertLessEqual({*steps.BURST, *steps.NEWEST}, steps_in(".ci/run"))
        for workflow in ("npm", "python", "release-gate", "test"):
            named = steps_in(f".github/workflows/{workflow}.yml")
            self.assertEqual(named & {*steps.BURST, *steps.NEWEST, "burst", "test-all"}, set())

    def test_every_job_that_a_release_waits_for_pins_the_same_rust(self) -> None:
        action = (ROOT / ".github/actions/pin-rust/action.yml").read_text()
        (version,) = set(re.findall(r"rustup (?:default|toolchain install) (\S+)", action))
        pins = ("actions/pin-rust", f'rust-toolchain: "{version}"', f'"rust:{version}-', "for-release: true")
        unpinned = set()
        for workflow in ("npm", "python", "release-gate", "test"):
            _, jobs = (ROOT / f".github/workflows/{workflow}.yml").read_text().split("\njobs:")
            for name, job in re.findall(r"(?ms)^  ([\w-]+):$(.*?)(?=^  [\w-]+:$|\Z)", jobs):
                if not any(pin in job for pin in pins):
                    unpinned.add(name)
        # No release waits for `threads`, and the others compile nothing themselves.
        self.assertEqual(unpinned, {"threads", "gate", "tag", "publish"})
