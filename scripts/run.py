"""Runs steps of steps.py and those that they need, several at a time. Goes on after a failure; ends with a summary.

    run.py NAME...            groups or single steps; earlier ones get a free job first
    run.py --tools NAME...    only installs their tools, with sudo or brew

The output of each step is in target/logs. docs/internals/testing.md lists the variables.
"""

import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

# These come before the project's modules, which an older Python cannot import.
if sys.platform == "win32":
    sys.exit(
        "these steps need bash and process groups, which Windows lacks: run them in WSL, or build one package with "
        "`cargo build`, `pip install ./python` or `npm pack`"
    )
if sys.version_info < (3, 10):  # noqa: UP036
    sys.exit(f"Python is {sys.version.split()[0]}, but this needs 3.10 or later: run make with PYTHON=python3.13")

import recipes
import reports
import steps
import tools
from recipes import Step

# A test that lacks something prints this, and the summary repeats it.
NOT_RUN = re.compile(r"NOT RUN: (.*)")
# A reason that ends in these words is no failure under CI, because the user cannot install what is missing.
OTHER_SYSTEM = "needs Linux"


@dataclass(frozen=True)
class Result:
    state: str
    """ok, FAILED or not run."""
    reason: str = ""
    wall_s: float = 0
    processor_s: float = 0
    output: str = ""

    def totals(self) -> reports.Totals:
        """Returns how many tests passed and failed. A step that reports no test of its outcome counts as one."""
        passed, failed = reports.totals(self.output)
        if self.state == "FAILED":
            return reports.Totals(passed, max(failed, 1))
        return reports.Totals(max(passed, 1), 0)

    def quoted(self) -> str:
        return "\n".join(f"    | {line[:300]}" for line in reports.excerpt(self.output))

    def __str__(self) -> str:
        times = f"{self.wall_s:4.0f} s, processor {self.processor_s:4.0f} s  " if self.wall_s else ""
        return f"{self.state:8}{times}{self.reason}".rstrip()


class Job:
    """A running step. It has a process group of its own, so that its servers end with it."""

    def __init__(self, step: Step, log: Path) -> None:
        self.log, self.begun, self.limit_s = log, time.monotonic(), step.limit_s
        # Every line runs, and the step fails if one has failed. A build stops at once.
        on_error = "set -e" if step.is_build else "trap failed=1 ERR"
        script = f"set -o pipefail; failed=0; {on_error}\n{step.script}\nexit $failed"
        with log.open("w") as output:
            self.process = subprocess.Popen(
                ["bash", "-c", script],
                cwd=tools.ROOT,
                env=recipes.environment(),
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )

    def kill(self) -> None:
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(self.process.pid, signal.SIGKILL)

    def result(self) -> "Result | None":
        """Returns the result, if the step has ended or has no time left."""
        wall_s = time.monotonic() - self.begun
        if is_late := wall_s > self.limit_s:
            self.kill()
        pid, status, usage = os.wait4(self.process.pid, 0 if is_late else os.WNOHANG)
        if pid == 0:
            return None
        self.process.returncode = status
        self.kill()
        reason = (f"no end after {self.limit_s} s, " if is_late else "") + f"see {os.path.relpath(self.log)}"
        state = ("FAILED", reason) if status else ("ok", "")
        return Result(*state, wall_s, usage.ru_utime + usage.ru_stime, self.log.read_text(errors="replace"))


class Run:
    """Runs each step at most once, and keeps the results."""

    def __init__(self, known: Mapping[str, Step], logs: Path, jobs: int) -> None:
        self.known, self.logs, self.jobs = known, logs, jobs
        self.results: dict[str, Result] = {}
        logs.mkdir(parents=True, exist_ok=True)

    def plan(self, names: list[str]) -> list[str]:
        """Returns these steps, each after those that it needs."""
        chains = ([*self.plan(self.known[name].after.split()), name] for name in names)
        return list(dict.fromkeys(name for chain in chains for name in chain))

    def tools_of(self, names: list[str]) -> list[str]:
        planned = [self.known[name] for name in self.plan(names)]
        return [tool for step in planned if step.fits_system for tool in f"{step.needs} {step.wants}".split()]

    def obstacle(self, step: Step) -> str:
        """Returns why a step cannot run, or nothing."""
        if not step.fits_system:
            return OTHER_SYSTEM
        for name in step.after.split():
            if (before := self.results[name]).state != "ok":
                return f"{name} has failed" if before.state == "FAILED" else before.reason
        absent = tools.missing(step.needs.split())
        return f"needs {', '.join(absent)}" if absent else ""

    def record(self, name: str, result: Result) -> None:
        self.results[name] = result
        print(f"{name:24}{result}", flush=True)
        if result.state == "FAILED":
            print(result.quoted(), flush=True)

    def can_start(self, step: Step, waiting: list[str], running: list[str]) -> bool:
        unfinished = waiting + running
        if len(running) >= self.jobs or any(name in unfinished for name in f"{step.after} {step.follows}".split()):
            return False
        if step.runs_alone:
            return not running and all(self.known[name].runs_alone for name in waiting)
        return True

    def run(self, names: list[str]) -> None:
        included = {other for name in names for other in self.known[name].includes.split()}
        waiting = [name for name in self.plan(names) if name not in self.results and name not in included]
        running: dict[str, Job] = {}
        try:
            while waiting or running:
                for name in list(waiting):
                    step = self.known[name]
                    if self.can_start(step, waiting, list(running)):
                        waiting.remove(name)
                        if reason := self.obstacle(step):
                            self.record(name, Result("not run", reason))
                        else:
                            print(f"{name:24}...", flush=True)
                            running[name] = Job(step, self.logs / f"{name}.log")
                time.sleep(0.05)
                for name, job in list(running.items()):
                    if result := job.result():
                        del running[name]
                        self.record(name, result)
        finally:
            for job in running.values():
                job.kill()

    def summary(self, is_strict: bool) -> tuple[list[str], int, int]:
        """Returns the summary's lines, and how many passed and failed. If strict, what did not run has failed."""
        lines, passed, failed = [], 0, 0
        for name, result in self.results.items():
            left_out = sorted(set(NOT_RUN.findall(result.output)))
            lines += [f"{name:24}{result}", *(f"{'':24}not run {part}" for part in left_out)]
            if result.state == "not run":
                left_out.append(result.reason)
            elif result.state == "FAILED" or not self.known[name].is_build:
                totals = result.totals()
                passed += totals.passed
                failed += totals.failed
            # Only rustup has these Rust targets, so a machine that reaches only package mirrors cannot get them.
            excused = (OTHER_SYSTEM, "wasi", "desktop-targets")
            failed += sum(is_strict and not part.endswith(excused) for part in left_out)
        return lines, passed, failed


def reject_unused_args(names: list[str]) -> None:
    """Exits if ARGS would select nothing. Builds and `make check` may inherit it, as from `search-web`."""
    args = os.environ.get("ARGS")
    tests = [name for name in names if not steps.STEPS[name].is_build and name not in steps.CHECK]
    if args and tests and not any(steps.STEPS[name].uses_args for name in tests):
        sys.exit(f"ARGS is {args!r}, but {', '.join(tests)} cannot select tests: leave ARGS out to run them all")


def main(arguments: list[str]) -> int:
    asked = {name: steps.GROUPS.get(name, [name]) for name in arguments if name != "--tools"}
    names = [name for group in asked.values() for name in group]
    if not names or not steps.STEPS.keys() >= set(names):
        sys.exit(f"the names are {arguments}, must be some of: {', '.join([*steps.GROUPS, *steps.STEPS])}")
    # A shell starts background jobs with SIGINT ignored. With a handler here, the steps get the usual behaviour.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    # Two more than the CPUs, because many tests wait for a server or a timer.
    jobs = int(os.environ.get("JOBS") or min(os.cpu_count() or 2, 4) + 2)
    run = Run(steps.STEPS, tools.TARGET / "logs", max(1, jobs))
    if "--tools" in arguments:
        tools.install(run.tools_of(names), is_asked_for=True)
        sys.exit("\n".join(f"missing: {line}" for line in tools.advice(run.tools_of(names))) or 0)
    reject_unused_args(names)
    if os.environ.get("BUILD") == "no":
        run.results = {name: Result("ok", "as it was") for name in run.plan(names) if run.known[name].is_build}
    begun = time.monotonic()
    tools.install(run.tools_of(names))
    missing = [f"missing: {line}" for line in tools.advice(run.tools_of(names))]
    # The summary repeats these, but only after the builds that can run.
    for line in missing:
        print(line, flush=True)
    run.run(names)
    minutes, seconds = divmod(round(time.monotonic() - begun), 60)
    duration = f"make {' '.join(asked)}: {minutes} min {seconds} s"
    states = [result.state for name, result in run.results.items() if name in names]
    # Who asks for one step wants that one.
    is_strict = bool(os.environ.get("CI")) or all(state == "not run" for state in states)
    lines, passed, failed = run.summary(is_strict)
    lines += missing
    again = [name for name, result in run.results.items() if result.state == "FAILED"]
    if os.environ.get("CI"):
        # A CI service may keep only the end of the output, and none of target/logs.
        lines += [f"{name}:\n{run.results[name].quoted()}" for name in again]
    lines += [f"to run again: make {' '.join(again)}"] if again else []
    if passed or failed:
        print("\nSummary", *lines, duration, f"{passed} passed, {failed} failed", sep="\n")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
