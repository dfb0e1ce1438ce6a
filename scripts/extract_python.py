"""Writes the Python blocks of each page as programs, for the type checkers: `extract_python.py DIRECTORY`.

The blocks of a page form one program, except that each recipe is pasted alone into the quick start's application.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

from tools import ROOT

BLOCK = re.compile(r"^```python\n(.*?)^```$", re.MULTILINE | re.DOTALL)
RECIPE_PAGES = ("docs/guides/recipes.md", "docs/guides/proxies.md")
QUICK_START = ROOT / "docs/quickstart/python.md"
KEY_LINE = re.compile(r"^client_ip = .*\n", re.MULTILINE)
LIMIT_LINE = re.compile(r"^app\.add_middleware\(RateLimitMiddleware, limit=.*\n", re.MULTILINE)


def program_of(page: str) -> str:
    """Blanks everything but the code, so that an error has the line number of the page."""
    parts = BLOCK.split(page)
    parts[::2] = ["\n" * prose.count("\n") + "\n" for prose in parts[::2]]
    return "".join(parts)


def configuration() -> str:
    """Returns the quick start's key and group, without the limit in the block's last paragraph."""
    block: str = BLOCK.findall(QUICK_START.read_text("utf-8"))[1]
    return block.rpartition("\n\n")[0] + "\n"


def pasted(recipe: str, first_line: int = 0) -> str:
    """Returns the quick start's application with a recipe in place of its limit, starting at `first_line`."""
    application = BLOCK.findall(QUICK_START.read_text("utf-8"))[0]
    before, after = LIMIT_LINE.split(application)
    if "by_ip(" not in recipe:
        before += configuration()
    elif "Limits(" not in recipe:  # Only a key, which replaces that of the first recipe.
        first_recipe = BLOCK.findall((ROOT / RECIPE_PAGES[0]).read_text("utf-8"))[0]
        imports, limit = KEY_LINE.split(first_recipe)
        before += imports
        after = limit + after
    padding = "\n" * (first_line - 2 - before.count("\n"))
    return f"\n{before}{padding}{recipe}{after}"


def programs_of(name: str, page: str) -> dict[str, str]:
    """Returns a page's programs by file name. The first line of each is empty."""
    stem = name.removesuffix(".md").replace("/", "-")
    if name not in RECIPE_PAGES:
        return {f"{stem}.py": program_of(page)}
    programs = {}
    for block in BLOCK.finditer(page):
        line = page.count("\n", 0, block.start(1)) + 1
        programs[f"{stem}-{line}.py"] = pasted(block[1], line)
    return programs


def main(directory: Path) -> None:
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    listed = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "*.md"]
    for name in subprocess.check_output(listed, cwd=ROOT, text=True).splitlines():
        if not (ROOT / name).exists():
            continue
        for file, program in programs_of(name, (ROOT / name).read_text("utf-8")).items():
            if program.strip():
                (directory / file).write_text(f"# pyright: strict{program}", "utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
