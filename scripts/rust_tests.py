"""Runs the test programs that `build-native` has built, each with a time limit.

    rust_tests.py [--except] PACKAGE/PROGRAM... -- ARGUMENT...

`cargo test --package` would choose other features, and so build much of the workspace again.
"""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from fnmatch import fnmatch
from pathlib import Path

from steps import TEST_LIMIT_S
from tools import TARGET


def programs() -> Iterator[tuple[str, str, Path]]:
    """Returns the name, the file and the folder of each test program."""
    for message in map(json.loads, (TARGET / "built.json").read_text().splitlines()):
        if message.get("executable") and message["profile"]["test"]:
            manifest = Path(message["manifest_path"])
            package = re.findall(r'^name = "(.*)"', manifest.read_text(), re.MULTILINE)[0]
            yield f"{package}/{message['target']['name']}", message["executable"], manifest.parent


def run(command: list[str], folder: Path) -> tuple[bool, str]:
    """Returns whether a program has passed, and its output."""
    try:
        done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, timeout=TEST_LIMIT_S)
    except subprocess.TimeoutExpired as late:
        return False, f"{(late.stdout or b'').decode(errors='replace')}\nno end after {TEST_LIMIT_S} s"
    return done.returncode == 0, done.stdout.decode(errors="replace")


def main(patterns: list[str], arguments: list[str]) -> None:
    failures, has_tested = [], False
    for name, file, folder in sorted(programs()):
        if any(fnmatch(name, pattern) for pattern in patterns) == ("--except" in patterns):
            continue
        print(f"== {name}", flush=True)
        has_passed, output = run([file, *arguments], folder)
        has_tested |= re.search(r"[1-9]\d* passed", output) is not None
        if has_passed:
            print(output.strip())
        else:
            failures.append(f"== {name} has failed\n{output.strip()}")
    # Failures come last, where the end of the log shows them.
    sys.stdout.flush()
    sys.exit("\n".join(failures) or (0 if has_tested else f"no test has run for {patterns} and {arguments}"))


if __name__ == "__main__":
    split = sys.argv.index("--")
    main(sys.argv[1:split], sys.argv[split + 1 :])
