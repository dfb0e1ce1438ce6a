"""Tests the tabs and tables of the site, through the Markdown library that builds it."""

import re
import unittest

from markdown import markdown

from layout import with_stacked_tables, with_tabs

PYTHON, JAVASCRIPT = "```python\na = 1\n\nb = 2\n```\n", "```js\nconst a = 1;\n```\n"
LONG = "a function that returns true for the requests to exempt from the limit"


def render(text):
    extensions = ["tables", "pymdownx.superfences", "pymdownx.tabbed"]
    return with_stacked_tables(markdown(with_tabs(text), extensions=extensions))


def tabs_of(text):
    return re.findall(r'<label for="__tabbed_(\d)_\d">(\w+)', render(text))


class Tabs(unittest.TestCase):
    def test_each_pair_is_a_set_of_its_own(self):
        expected = [("1", "Python"), ("1", "JavaScript"), ("2", "Python"), ("2", "JavaScript")]
        self.assertEqual(tabs_of("\n".join([PYTHON, JAVASCRIPT, PYTHON, JAVASCRIPT])), expected)

    def test_other_blocks_stay_as_they_are(self):
        for parts in ([PYTHON, "Then:\n", JAVASCRIPT], [PYTHON, PYTHON], [PYTHON, "```sh\nls\n```\n", JAVASCRIPT]):
            self.assertEqual(tabs_of("\n".join(parts)), [])


class Tables(unittest.TestCase):
    def test_the_cells_of_a_wide_table_get_their_headings(self):
        page = render(f'| option | `"a"` |\n|---|---|\n| `skip` | {LONG} |\n| `key` | |\n')
        self.assertIn("<table data-stacked>", page)
        self.assertEqual(re.findall(r'data-label="(.*?)"', page), ["option", "&quot;a&quot;"] * 2)

    def test_narrow_tables_and_figures_keep_their_form(self):
        for table in ("| a | b |\n|---|---|\n| 1 | 2 |\n", f"| a | b |\n|---|--:|\n| {LONG} | 2 |\n"):
            self.assertNotIn("data-", render(table))
