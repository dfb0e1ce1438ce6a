"""Runs the console blocks of every page and compares what they print with what the page says.

A line that begins with `$ ` is a command for bash in the root of the project, the lines below it are what it prints;
`...` stands for any text. A backslash continues a command. A command that fails, fails the test, whatever it prints.
"""

import doctest
import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import manual

ROOT = Path(__file__).resolve().parents[2]

# What runs these tests cannot be run by them.
NOT_RUN = {"make test": "runs this very test", "make check": "the other half of the gate"}


def sessions(page):
    """Splits the console blocks of a page into pairs of a command and what it should print."""
    for fence in page.fences("console"):
        for part in re.split(r"^\$ ", fence.code, flags=re.MULTILINE)[1:]:
            command, output = re.split(r"(?<!\\)\n", part, maxsplit=1)
            yield command, output


def difference(command, expected):
    """Runs a command; gives None where it prints what is expected, else what is wrong."""
    done = subprocess.run(
        ["bash", "-euc", command],
        cwd=ROOT,
        env=environment(),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )
    if done.returncode != 0:
        return f"$ {command}\nends with status {done.returncode}:\n{done.stdout}{done.stderr}"
    checker, example = doctest.OutputChecker(), doctest.Example(command, expected)
    if checker.check_output(expected, done.stdout, doctest.ELLIPSIS):
        return None
    return f"$ {command}\n" + checker.output_difference(example, done.stdout, doctest.ELLIPSIS)


def environment():
    """Puts the built `ratelimit` command on the path, and hides that a make is running already."""
    built = ROOT / os.environ.get("RATELIMIT_BUILT", "target/debug")
    outer = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MFLAGS", "MAKELEVEL")}
    return {**outer, "PATH": f"{built}:{os.environ['PATH']}", "RATELIMIT_BUILT": str(built), "NO_COLOR": "1"}


def setUpModule():
    # Pages write what they make to target, which is not there if Cargo was told to build elsewhere.
    (ROOT / "target").mkdir(exist_ok=True)


class Pages(unittest.TestCase):
    def test_every_console_block_prints_what_its_page_says(self):
        run = 0
        for page in manual.pages():
            for command, expected in sessions(page):
                if command in NOT_RUN:
                    continue
                run += 1
                with self.subTest(page=page.name, command=command):
                    self.assertIsNone(difference(command, expected))
        print(f"ran {run} commands of the pages")
        self.assertGreater(run, 0)


class Itself(unittest.TestCase):
    def test_blocks_are_split_into_commands_and_what_they_print(self):
        page = manual.Markdown("example", "```console\n$ one\n$ two a\nx\ny\n```\ntext\n```sh\n$ three\n```\n")
        self.assertEqual(list(sessions(page)), [("one", ""), ("two a", "x\ny\n")])

    def test_output_that_differs_is_a_difference(self):
        self.assertIsNone(difference("echo a; echo b", "a\n...\n"))
        self.assertIn("Expected", difference("echo a; echo b", "a\nc\n"))

    def test_a_command_that_fails_is_a_difference_even_if_it_prints_what_is_expected(self):
        self.assertIn("status 3", difference("echo a; exit 3", "a\n"))


if __name__ == "__main__":
    unittest.main()
