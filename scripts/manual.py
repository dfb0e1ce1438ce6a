"""Reads code and tables from the project's Markdown pages, for tests and scripts.

    manual.page("docs/guides/login.md").section("Lock out").block("sh")

A lookup that finds nothing, or several where it expects one, raises a `LookupError` with the page and the heading.
"""

import re
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

ROOT = Path(__file__).resolve().parents[1]
FENCE = re.compile(r"^ *```(?P<language>[^\s`]*)[^\n]*\n(?P<code>.*?)^ *```$", re.MULTILINE | re.DOTALL)
HEADING = re.compile(r"(?P<marks>#+) (?P<title>.*)")
TABLE_BODY = re.compile(r"^\|[-:| ]+\|\n((?:\|.*\n?)+)", re.MULTILINE)
CELL_BORDER = re.compile(r"(?<!\\)\|")

T = TypeVar("T")


@dataclass(frozen=True)
class Fence:
    """A code block. `line` is the number of its first line of code, within the text that it was read from."""

    language: str
    code: str
    line: int


@dataclass(frozen=True)
class Heading:
    title: str
    level: int
    line: int


@dataclass(frozen=True)
class Markdown:
    """A page or a section. Errors begin with its `name`."""

    name: str
    text: str

    def section(self, title: str, *, subsections: bool = True) -> "Markdown":
        """Returns the text under the only heading with this title, at any level."""
        headings = self.headings()
        start = self._only([heading for heading in headings if heading.title == title], f'heading "{title}"')
        lines = self.text.split("\n")
        end = len(lines)
        for heading in headings:
            if heading.line > start.line and (heading.level <= start.level or not subsections):
                end = heading.line - 1
                break
        return Markdown(f'{self.name}, section "{title}"', "\n".join(lines[start.line : end]))

    def headings(self) -> list[Heading]:
        found = []
        for number, line in enumerate(self._prose().split("\n"), 1):
            if match := HEADING.fullmatch(line):
                found.append(Heading(match["title"], len(match["marks"]), number))
        return found

    def fences(self, language: str | None = None) -> list[Fence]:
        """Returns the code blocks in one language or in all. Unlike `blocks`, it may return none."""
        found = []
        for match in FENCE.finditer(self.text):
            if language is None or match["language"] == language:
                line = self.text.count("\n", 0, match.start("code")) + 1
                found.append(Fence(match["language"], match["code"], line))
        return found

    def blocks(self, language: str, containing: str = "") -> list[str]:
        """Returns the code of each block in this language that contains a string."""
        found = [fence.code for fence in self.fences(language) if containing in fence.code]
        return self._some(found, _describe_block(language, containing))

    def block(self, language: str, containing: str = "") -> str:
        """Like `blocks`, where there must be exactly one."""
        return self._only(self.blocks(language, containing), _describe_block(language, containing))

    def program(self, language: str) -> str:
        """Joins the blocks in this language."""
        return "\n".join(self.blocks(language))

    def inlines(self, start: str) -> list[str]:
        """Returns the code spans of sentences and tables that begin with `start`, without duplicates."""
        spans = re.findall(r"`([^`]+)`", self._prose())
        found = [span for span in dict.fromkeys(spans) if span.startswith(start)]
        return self._some(found, f"code span that begins with {start!r}")

    def inline(self, start: str) -> str:
        """Like `inlines`, where there must be exactly one."""
        return self._only(self.inlines(start), f"code span that begins with {start!r}")

    def rows(self) -> list[list[str]]:
        """Returns the cells of all tables as they are written, without the header rows."""
        found = []
        for body in TABLE_BODY.findall(self._prose()):
            for line in body.splitlines():
                found.append([cell.strip() for cell in CELL_BORDER.split(line)[1:-1]])
        return self._some(found, "table")

    def row(self, first_cell: str) -> list[str]:
        """Returns the only row with this first cell."""
        return self._only([row for row in self.rows() if row[0] == first_cell], f"row for {first_cell}")

    def _prose(self) -> str:
        """Blanks the lines of code blocks, where a comment can look like a heading."""
        return FENCE.sub(lambda match: "\n" * match[0].count("\n"), self.text)

    def _some(self, found: list[T], what: str) -> list[T]:
        if not found:
            raise LookupError(f"{self.name}: found no {what}")
        return found

    def _only(self, found: list[T], what: str) -> T:
        if len(found) > 1:
            raise LookupError(f"{self.name}: expected one {what}, found {len(found)}")
        return self._some(found, what)[0]


def _describe_block(language: str, containing: str) -> str:
    return f"{language} block with {containing!r}" if containing else f"{language} block"


def page(path: str | Path) -> Markdown:
    """Reads a page. A relative path starts at the root of the checkout."""
    return Markdown(str(path), (ROOT / path).read_text("utf-8"))


def pages(directory: str = ".") -> list[Markdown]:
    """Reads every page below a directory that git does not ignore. Each is named by its path from the root."""
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard", f"{directory}/*.md"]
    paths = subprocess.check_output(command, cwd=ROOT, text=True).splitlines()
    return [page(path) for path in sorted(set(paths)) if (ROOT / path).exists()]
