"""Compiles and runs the C blocks of the pages.

A block with a `main` is a program. The other blocks of a page are one program: what they include and what they define
as `static` comes first, all else is the body of `main`, in order.
"""

import os
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import manual

ROOT = Path(__file__).resolve().parents[2]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
BUILT = ROOT / os.environ.get("RATELIMIT_BUILT", "target/debug")

FLAGS = ["-std=c11", "-Wall", "-Wextra", "-Werror", "-pedantic"]
FRAMEWORKS = "-framework Security -framework CoreFoundation -framework SystemConfiguration"
SYSTEM = f"-liconv {FRAMEWORKS}" if sys.platform == "darwin" else "-lpthread -ldl -lm"


def programs(page):
    """Returns the programs in the C blocks of a page."""
    blocks = [fence.code for fence in page.fences("c")]
    whole = [block for block in blocks if "int main(" in block]
    before, body = [], []
    for block in blocks:
        if block in whole:
            continue
        lines = block.splitlines()
        included = [line for line in lines if line.startswith("#include")]
        before += included
        (before if block.startswith("static ") else body).extend(line for line in lines if line not in included)
    return whole + (["\n".join([*before, "int main(void) {", *body, "return 0;", "}", ""])] if body else [])


def programs_in(text):
    return programs(manual.Markdown("example", text))


def run(*command):
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    if done.returncode != 0:
        raise AssertionError(f"{command} ends with status {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


class PagesOfC(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = TARGET / "docs-c"
        cls.folder.mkdir(parents=True, exist_ok=True)

    def build(self, name, text):
        source, built = self.folder / f"{name}.c", self.folder / name
        source.write_text(text)
        library = [f"{BUILT}/libratelimit.a", *SYSTEM.split()]
        run("cc", *FLAGS, f"-I{ROOT}/include", str(source), *library, "-o", str(built))
        return str(built)

    def test_the_c_of_every_page_compiles_and_runs_to_its_end(self):
        tried = []
        for page in manual.pages():
            for number, text in enumerate(programs(page)):
                with self.subTest(page=page.name):
                    run(self.build(f"{page.name.replace('/', '-').removesuffix('.md')}-{number}", text))
                tried.append(page.name)
        self.assertLessEqual({"README.md", "docs/languages/c.md"}, set(tried))
        print(f"{len(tried)} C programs of pages were run")

    def test_an_assertion_that_does_not_hold_fails(self):
        [text] = programs_in("```c\n#include <assert.h>\nassert(1 == 2);\n```\n")
        built = self.build("wrong", text)
        with self.assertRaisesRegex(AssertionError, "1 == 2"):
            run(built)

    def test_blocks_of_a_page_are_one_program(self):
        page = "```c\n#include <x.h>\nint a;\n```\n\n```c\nstatic int f(void);\n```\n\n```c\na = f();\n```\n"
        expected = "#include <x.h>\nstatic int f(void);\nint main(void) {\nint a;\na = f();\nreturn 0;\n}\n"
        self.assertEqual(programs_in(page), [expected])
        self.assertEqual(programs_in("```console\n$ ls\n```\n"), [])

    def test_a_block_with_a_main_is_a_program(self):
        whole = "int main(void) { return 0; }\n"
        self.assertEqual(programs_in(f"```c\n{whole}```\n"), [whole])


if __name__ == "__main__":
    unittest.main()
