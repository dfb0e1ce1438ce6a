"""Reads a step's output: how many tests passed and failed, and the lines that explain a failure."""

import re
from typing import NamedTuple

# The closing lines of cargo, pytest and the project's own programs, such as "1 failed, 3396 passed in 90.12s".
TOTALS = re.compile(
    r"^(?:test result: \w+\. |C: |C hosts: |leases: )?(\d+ (?:passed|failed|errors?)\b.*)", re.MULTILINE
)
NODE_TOTAL = re.compile(r"^\S (pass|fail|cancelled) (\d+)$", re.MULTILINE)
UNITTEST_TOTALS = re.compile(r"^Ran (\d+) tests? in .*\n\n(?:OK|FAILED)(.*)", re.MULTILINE)
MAVEN_TOTAL = re.compile(r"^Tests run: (\d+)", re.MULTILINE)

# The line that names a failed test in cargo, in pytest and the project's own programs, in unittest, and in Node.js.
FAILED_TEST = re.compile(
    r"^(?:test .* \.\.\. FAILED|(?:FAILED|ERROR) [^(\s].*|(?:FAIL|ERROR): .*|test at .*\n✖ .*)$", re.M
)
# The part in which each of them explains its failures. The output of other programs can follow it.
DETAILS = [
    re.compile(r"^failures:$.*?^test result: FAILED", re.MULTILINE | re.DOTALL),
    re.compile(r"^=+ (?:ERRORS|FAILURES) =+$.*?(?=^=+ (?:slowest|short test summary))", re.MULTILINE | re.DOTALL),
    re.compile(r"^={70}$.*?(?=^Ran \d+ test)", re.MULTILINE | re.DOTALL),
    re.compile(r"^✖ failing tests:$.*", re.MULTILINE | re.DOTALL),
    # An error of rustc or clippy.
    re.compile(r"^error(?:\[\w+\])?: [^\n]*\n +--> .*?\n$", re.MULTILINE | re.DOTALL),
]
MAX_NAMES = 30
HEAD_LINES = 60
TAIL_LINES = 60


class Totals(NamedTuple):
    passed: int
    failed: int


def total(pattern: str, text: str) -> int:
    """Adds up the numbers that the pattern's group matches."""
    return sum(map(int, re.findall(pattern, text)))


def totals(output: str) -> Totals:
    """Adds up the closing lines of all test programs in the output. Skipped tests are in neither number."""
    passed, failed = 0, 0
    for line in TOTALS.findall(output):
        passed += total(r"(\d+) passed", line)
        failed += total(r"(\d+) (?:failed|error)", line)
    for outcome, number in NODE_TOTAL.findall(output):
        if outcome == "pass":
            passed += int(number)
        else:
            failed += int(number)
    for ran, outcomes in UNITTEST_TOTALS.findall(output):
        failures = total(r"(?:failures|errors)=(\d+)", outcomes)
        # Each subtest counts as a failure, so there can be more failures than tests.
        passed += max(0, int(ran) - failures - total(r"skipped=(\d+)", outcomes))
        failed += failures
    passed += sum(map(int, MAVEN_TOTAL.findall(output)))
    return Totals(passed, failed)


def excerpt(output: str) -> list[str]:
    """Returns the names of the failed tests, then their reports. Without a report, it is the end of the output."""
    names = [name.replace("\n", " ") for name in FAILED_TEST.findall(output)]
    if len(names) > MAX_NAMES:
        names = [*names[:MAX_NAMES], f"and {len(names) - MAX_NAMES} more"]
    # A step with several builds can repeat the same error.
    reports = dict.fromkeys(report for pattern in DETAILS for report in pattern.findall(output))
    lines = "\n".join(reports).splitlines()
    # A traceback has its cause at the end.
    if len(lines) > HEAD_LINES + TAIL_LINES:
        lines = [*lines[:HEAD_LINES], "...", *lines[-TAIL_LINES:]]
    return names + (lines or output.splitlines()[-TAIL_LINES:])
