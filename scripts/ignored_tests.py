"""Runs the Rust tests that have `#[ignore = "REASON"]`. Cargo itself cannot select tests by that reason.

Standard input is the output of `cargo test --no-run --message-format json`.
"""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

from steps import BURST, PACKAGES, REST, TEST

NOT_FOR_CI = ("helper: ", "manual: ")
# These tests mostly wait for a server or a timer.
THREADS = max(6, os.cpu_count() or 1)


def ignored_in(program: str, filters: list[str]) -> dict[str, str]:
    """Returns the reason of each ignored test."""
    listed = subprocess.check_output([program, "--list", "--ignored", *filters], text=True)
    names = re.findall(r"(?m)^(\S+): test$", listed)
    # The list has no reasons. A run that skips the tests prints them.
    skipped = subprocess.check_output([program, "--exact", *names], text=True) if names else ""
    reasons = dict(re.findall(r"(?m)^test (\S+) .*?\.\.\. ignored, (.*)$", skipped))
    return {name: reasons.get(name, "") for name in names}


def is_known(reason: str) -> bool:
    """Returns whether a step selects this reason, or the test is not meant to run in one."""
    return reason.startswith(NOT_FOR_CI) or any(
        f'--reason "{reason}"' in step.script for step in (TEST | REST | BURST | PACKAGES).values()
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--reason", action="append", required=True)
    parser.add_argument("--exclude", nargs="+", default=[], metavar="PROGRAM")
    parser.add_argument("--threads", type=int, default=THREADS)
    parser.add_argument("--filters", default="", help="narrows the tests by name, as for `cargo test`")
    given = parser.parse_args()
    filters = shlex.split(given.filters)
    failures, count = [], 0
    for built in map(json.loads, sys.stdin.readlines()):
        if not (built.get("executable") and built["profile"]["test"]) or built["target"]["name"] in given.exclude:
            continue
        ignored = ignored_in(built["executable"], filters)
        failures += [
            f'{name} is ignored for "{reason}", which no step in scripts/steps.py runs; write e.g. "needs redis"'
            for name, reason in ignored.items()
            if not is_known(reason)
        ]
        if names := [name for name, reason in ignored.items() if reason in given.reason]:
            count += len(names)
            command = [built["executable"], "--ignored", f"--test-threads={given.threads}", "--exact", *names]
            if subprocess.run(command, cwd=Path(built["manifest_path"]).parent).returncode:
                failures.append(f"{built['target']['src_path']} has failed")
    sys.exit("\n".join(failures) or (0 if count else f"no test matches {given.reason} and {filters}"))


if __name__ == "__main__":
    main()
