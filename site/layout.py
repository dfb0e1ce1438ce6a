"""Gives plain Markdown what only the site can show: tabs for languages, and tables that fit a phone."""

import html
import re
import textwrap

# The rest of a block, after the name of its language.
CODE = r"\n(?:(?!```).*\n)*```\n"
PAIR = re.compile(rf"^(```(?:python|py){CODE})\n(```(?:js|ts|javascript){CODE})", re.MULTILINE)
TABLE = re.compile(r"<table>.*?</table>", re.DOTALL)
ROW = re.compile(r"<tr>.*?</tr>", re.DOTALL)
HEADING = re.compile(r"<th>(.*?)</th>", re.DOTALL)
CELL = re.compile(r"<td>(.*?)</td>", re.DOTALL)
# A table with no longer row fits a phone as it is.
MAX_ROW_CHARS = 60


def with_tabs(markdown: str) -> str:
    """Makes two tabs of each Python block that is directly followed by a JavaScript block."""

    def tabs(pair: re.Match[str]) -> str:
        python, javascript = (textwrap.indent(block, "    ") for block in pair.groups())
        return f'===! "Python"\n\n{python}\n=== "JavaScript"\n\n{javascript}'

    return PAIR.sub(tabs, markdown)


def text_of(fragment: str) -> str:
    return html.unescape(re.sub(r"<[^>]*>", "", fragment)).strip()


def with_stacked_tables(page: str) -> str:
    """Labels the cells of each wide table with their headings. On a phone, site.css shows each row as a paragraph."""

    def stacked(found: re.Match[str]) -> str:
        table = found[0]
        is_wide = any(len(text_of(row)) > MAX_ROW_CHARS for row in ROW.findall(table))
        # Figures are compared down a column, so their tables keep their form, and scroll.
        has_figures = "text-align" in table
        if has_figures or not is_wide:
            return table
        labels = [html.escape(text_of(heading)) for heading in HEADING.findall(table)]
        for row in ROW.findall(table)[1:]:
            cells = zip(labels, CELL.findall(row), strict=True)
            labelled = "".join(f'<td data-label="{label}">{cell}</td>\n' for label, cell in cells)
            table = table.replace(row, f"<tr>\n{labelled}</tr>")
        # Not a class, because the theme styles only tables without one.
        return table.replace("<table>", "<table data-stacked>")

    return TABLE.sub(stacked, page)
