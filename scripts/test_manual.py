"""The reader of the manual finds code by page and heading, and names both when it fails."""

import unittest

import manual

TEXT = r"""# Guide

## Check

Call `check(key)` or `check_all()`. Only `check(key)` takes a key.

```python
# Wait
first = "`check(other)`"
```

### Options

| option | default |
|---|---|
| `key` | `a \| b` |
| `cost` | |

```python
second = 2
```

## Wait

```py
third = 3
```
"""
PAGE = manual.Markdown("guide.md", TEXT)


class Reader(unittest.TestCase):
    def test_a_section_ends_at_the_next_heading_of_its_level(self) -> None:
        self.assertEqual(len(PAGE.section("Check").fences()), 2)
        self.assertEqual(len(PAGE.section("Check", subsections=False).fences()), 1)
        self.assertEqual(len(PAGE.section("Options").fences()), 1)

    def test_a_comment_is_not_a_heading(self) -> None:
        self.assertEqual([heading.title for heading in PAGE.headings()], ["Guide", "Check", "Options", "Wait"])

    def test_blocks_are_selected_by_their_exact_language_and_their_content(self) -> None:
        self.assertEqual(PAGE.fences("py"), [manual.Fence("py", "third = 3\n", line=26)])
        self.assertEqual(PAGE.block("python", containing="second"), "second = 2\n")

    def test_code_spans_are_outside_of_blocks(self) -> None:
        self.assertEqual(PAGE.inlines("check"), ["check(key)", "check_all()"])

    def test_a_cell_may_be_empty_or_have_an_escaped_bar(self) -> None:
        self.assertEqual(PAGE.rows(), [["`key`", r"`a \| b`"], ["`cost`", ""]])
        self.assertEqual(PAGE.row("`cost`"), ["`cost`", ""])

    def test_an_error_names_the_page_and_the_heading(self) -> None:
        with self.assertRaisesRegex(LookupError, r'guide\.md: found no heading "Refund"'):
            PAGE.section("Refund")
        with self.assertRaisesRegex(LookupError, r'guide\.md, section "Wait": found no python block'):
            PAGE.section("Wait").program("python")
        with self.assertRaisesRegex(LookupError, r'guide\.md, section "Check": expected one python block, found 2'):
            PAGE.section("Check").block("python")

    def test_pages_are_listed_recursively(self) -> None:
        self.assertIn(manual.page("README.md"), manual.pages())
        self.assertIn(manual.page("docs/guides/login.md"), manual.pages("docs"))
        self.assertNotIn(manual.page("README.md"), manual.pages("docs"))
