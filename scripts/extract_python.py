"""Writes the Python blocks of each page as programs, for the type checkers: `extract_python.py DIRECTORY`.

The blocks of a page form one program, except that each recipe is pasted alone into the quick start's application.
"""

import re
import shutil
import sys
from pathlib import Path

import manual

RECIPE_PAGES = ("docs/guides/recipes.md", "docs/guides/proxies.md")
QUICK_START = "docs/quickstart/python.md"
KEY_LINE = re.compile(r"^client_ip = .*\n", re.MULTILINE)
LIMIT_LINE = re.compile(r"^app\.add_middleware\(RateLimitMiddleware, limit=.*\n", re.MULTILINE)


def program_of(page: manual.Markdown) -> str:
    """Blanks everything but the code, so that an error has the line number of the page."""
    program = ""
    for fence in page.fences("python"):
        padding = "\n" * (fence.line - 1 - program.count("\n"))
        program += padding + fence.code
    return program


def configuration(*, with_limit: bool) -> str:
    """Returns the quick start's key and group, and optionally the limit in the block's last paragraph."""
    block = manual.page(QUICK_START).section("Share the limit through Redis").block("python")
    return block if with_limit else block.rpartition("\n\n")[0] + "\n"


def pasted(recipe: str, first_line: int = 0) -> str:
    """Returns the quick start's application with a recipe in place of its limit, starting at `first_line`."""
    application = manual.page(QUICK_START).section("Add a limit").block("python")
    before, after = LIMIT_LINE.split(application)
    if "by_ip(" not in recipe:
        before += configuration(with_limit="add_middleware" not in recipe)
    elif "Limits(" not in recipe:  # Only a key, which replaces that of the first recipe.
        first_recipe = manual.page(RECIPE_PAGES[0]).section("Your configuration").block("python")
        imports, limit = KEY_LINE.split(first_recipe)
        before += imports
        after = limit + after
    padding = "\n" * (first_line - 2 - before.count("\n"))
    return f"\n{before}{padding}{recipe}{after}"


def programs_of(page: manual.Markdown) -> dict[str, str]:
    """Returns a page's programs by file name. The first line of each is empty."""
    stem = page.name.removesuffix(".md").replace("/", "-")
    if page.name not in RECIPE_PAGES:
        return {f"{stem}.py": program_of(page)}
    return {f"{stem}-{fence.line}.py": pasted(fence.code, fence.line) for fence in page.fences("python")}


def main(directory: Path) -> None:
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    for page in manual.pages():
        for file, program in programs_of(page).items():
            if program.strip():
                (directory / file).write_text(f"# pyright: strict{program}", "utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
