"""Writes the Python blocks of each page as one program, for the type checkers: `extract_python.py DIRECTORY`."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

from tools import ROOT

BLOCK = re.compile(r"^```python\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def program_of(page: str) -> str:
    """Blanks everything but the code, so that an error has the line number of the page."""
    parts = BLOCK.split(page)
    parts[::2] = ["\n" * prose.count("\n") + "\n" for prose in parts[::2]]
    return "".join(parts)


def main(directory: Path) -> None:
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    listed = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "*.md"]
    for name in subprocess.check_output(listed, cwd=ROOT, text=True).splitlines():
        if (ROOT / name).exists() and (program := program_of((ROOT / name).read_text("utf-8"))).strip():
            file = directory / f"{name.removesuffix('.md').replace('/', '-')}.py"
            file.write_text(f"# pyright: strict{program}", "utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
