"""Tests what writes docs/performance.md."""

import re
import tempfile
import unittest
from pathlib import Path

import chart
import page

HERE = Path(__file__).resolve().parent
TEXT = "A\n<!-- bench-a-web -->\nold web\n<!-- end -->\nB\n<!-- bench-a -->\nold\n<!-- end -->\nC\n"
GOOD = "check\tpeer\ts\t3e-8\t2e-8\n"


def update(outputs: dict[str, str | None], text: str = TEXT) -> tuple[str, list[str]]:
    def measure(part: str) -> tuple[str, str]:
        if (output := outputs[part]) is None:
            raise OSError("the program has failed")
        return output, "Machine."

    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "page.md")
        file.write_text(text, encoding="utf-8")
        failed = page.update(file, outputs, measure)
        return file.read_text(encoding="utf-8"), list(failed)


class Page(unittest.TestCase):
    def test_a_ratio_is_the_median_of_the_ratios_of_the_rounds(self) -> None:
        output = "x\ty\ts\t1e-7\t4e-6\nsize\t\tB\t71234\t\nx\ty\ts\t9.999e-7\t2e-6\nx\ty\ts\t6e-5\t5e-6\n"
        rows = ["| x | y | 0.50 | 0.025 to 12 | 1 µs | 4 µs |", "| size | | | | 71.2 kB | |"]
        self.assertEqual(page.table(output).splitlines()[2:], rows)

    def test_a_part_rewrites_only_its_table(self) -> None:
        new = TEXT.replace("old\n", f"\n{page.HEAD}\n| check | peer | 1.50 |  | 30 ns | 20 ns |\n\nMachine.\n\n")
        self.assertEqual(update({"a": GOOD}), (new, []))
        self.assertEqual(update({"a": GOOD}, new), (new, []))
        self.assertEqual(page.ratio_in(new, "a", "check", "peer"), 1.5)

    def test_a_failed_part_keeps_its_table_and_the_next_one_runs(self) -> None:
        wrong = [f"x\ty\t{rest}" for rest in ("s\tnan\t1", "s\t1\t0", "s\t-1\t1", "s\t1\t", "h\t1\t1")]
        for output in [None, "", GOOD + "a warning", *wrong]:
            with self.subTest(output):
                self.assertEqual(update({"a-web": output, "a": GOOD}), (update({"a": GOOD})[0], ["a-web"]))

    def test_a_missing_marker_deletes_no_text(self) -> None:
        text = TEXT.replace("<!-- end -->", "", 1)
        self.assertEqual(update({"a-web": GOOD, "b": GOOD}, text), (text, ["a-web", "b"]))

    def test_the_page_has_every_part_and_every_bar(self) -> None:
        text = (HERE.parent / "docs/performance.md").read_text(encoding="utf-8")
        targets = re.findall(r"(?m)^bench-(?!build)([a-z-]+):", (HERE / "rules.mk").read_text())
        self.assertCountEqual(re.findall(r"<!-- bench-(\S+) -->", text), targets)
        for row in chart.BARS.values():
            self.assertGreater(page.ratio_in(text, *row), 0)
