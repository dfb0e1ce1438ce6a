"""Tests what writes docs/performance.md, benches/README.md and the chart."""

import io
import re
import tempfile
import unittest
from contextlib import redirect_stdout
from pathlib import Path

import page

HERE = Path(__file__).resolve().parent
PAGE = (HERE.parent / "docs/performance.md").read_text(encoding="utf-8")
MORE = (HERE / "README.md").read_text(encoding="utf-8")
MARKER = re.compile(r"<!-- bench-(\S+) -->")
TARGETS = re.findall(r"(?m)^bench-(?!build|instructions)([a-z-]+):", (HERE / "rules.mk").read_text())
TEXT = "A\n<!-- bench-a-web -->\nold web\n<!-- end -->\nB\n<!-- bench-a -->\nold\n<!-- end -->\nC\n"
GOOD = "check\tpeer\ts\t3e-8\t2e-8\n" * 5
# Of five rounds, the second and the fourth are the quartiles.
STEADY, NOISY, FLAT = [1, 100, 110, 125, 900], [100, 100, 110, 126, 126], [100] * 5


def rounds(what: str, ours: list[int], theirs: list[int] = FLAT) -> str:
    return "".join(f"{what}\tpeer\ts\t{mine}\t{other}\n" for mine, other in zip(ours, theirs, strict=True))


class Program:
    """Prints one of its outputs for each run, and records the rows that it was asked for."""

    def __init__(self, *outputs: str) -> None:
        self.outputs, self.asked = list(outputs), []

    def run(self, rows: str) -> str:
        self.asked.append(rows)
        return self.outputs.pop(0)

    def lines(self) -> list[str]:
        with redirect_stdout(io.StringIO()):
            return [row.line() for row in page.steady_rows(self.run)]


def update_pages(outputs: dict[str, str | None], texts: list[str]) -> tuple[list[str], list[str]]:
    def measure(part: str) -> tuple[list[page.Row], str]:
        if (output := outputs[part]) is None:
            raise OSError("the program has failed")
        return page.steady_rows(lambda _: output), "Machine."

    with tempfile.TemporaryDirectory() as folder, redirect_stdout(io.StringIO()):
        files = [Path(folder, f"{index}.md") for index in range(len(texts))]
        for file, text in zip(files, texts, strict=True):
            file.write_text(text, encoding="utf-8")
        failed = page.update(files, outputs, measure)
        return [file.read_text(encoding="utf-8") for file in files], list(failed)


def update(outputs: dict[str, str | None], text: str = TEXT) -> tuple[str, list[str]]:
    [written], failed = update_pages(outputs, [text])
    return written, failed


class Rows(unittest.TestCase):
    def test_a_ratio_is_the_quotient_of_the_two_figures(self) -> None:
        # The median of the rounds' ratios is 1.00.
        output = rounds("x", [100, 100, 120, 120, 120], [100, 100, 100, 120, 120])
        self.assertEqual(Program(output).lines(), ["| x | peer | 1.2 | 120 s | 100 s |"])

    def test_times_have_two_digits_and_sizes_three(self) -> None:
        output = "x\ty\ts\t9.999e-7\t4e-5\nrate\t\t/s\t1234567\t\n" * 5 + "size\t\tB\t71234\t\n"
        lines = ["| x | y | 0.025 | 1 µs | 40 µs |", "| rate | | | 1,200,000/s | |", "| size | | | 71.2 kB | |"]
        self.assertEqual(Program(output).lines(), lines)

    def test_a_subject_shows_its_time_once(self) -> None:
        rows = page.parse("x\ta\ts\t1\t2\nx\tb\ts\t3\t2").values()
        self.assertEqual(page.table([*rows]), f"{page.HEAD}\n| x | a | 0.50 | 1 s | 2 s |\n| x | b | 1.5 | | |")

    def test_quartiles_may_differ_by_a_quarter_and_outliers_by_more(self) -> None:
        self.assertEqual(Program(rounds("x", STEADY)).lines(), ["| x | peer | 1.1 | 110 s | 100 s |"])

    def test_noise_in_either_figure_or_in_the_ratio_rejects_a_row(self) -> None:
        rising = [100, 100, 110, 120, 120]
        for sides in [(NOISY, FLAT), (FLAT, NOISY), (NOISY, NOISY), (rising, rising[::-1])]:
            with self.subTest(sides):
                program = Program(rounds("x", *sides), rounds("x", FLAT))
                self.assertEqual(program.lines(), ["| x | peer | 1.0 | 100 s | 100 s |"])

    def test_only_rejected_rows_are_measured_again_and_keep_their_place(self) -> None:
        program = Program(
            rounds("a", NOISY) + rounds("b", [2] * 5) + rounds("c", NOISY),
            rounds("a", NOISY) + rounds("c", [3] * 5),
            rounds("a", [1] * 5),
        )
        self.assertEqual(
            [line[:17] for line in program.lines()], [f"| {x} | peer | 0.0{n}" for x, n in ["a1", "b2", "c3"]]
        )
        self.assertEqual(program.asked, ["", "a\tpeer\nc\tpeer", "a\tpeer"])

    def test_rows_that_share_their_turns_are_replaced_together(self) -> None:
        program = Program(rounds("a", NOISY) + rounds("b", [2] * 5), rounds("a", [1] * 5) + rounds("b", [3] * 5))
        self.assertEqual([line[:17] for line in program.lines()], ["| a | peer | 0.01", "| b | peer | 0.03"])

    def test_a_row_that_stays_noisy_fails_by_name(self) -> None:
        noisy = [rounds("good", FLAT) + rounds("bad", NOISY)] * 14
        self.assertEqual(len(Program(*noisy, rounds("bad", FLAT)).lines()), 2)
        with self.assertRaisesRegex(page.NoisyError, r'^after 15 attempts, [^;]* "bad" beside peer differ by 26%\.'):
            Program(*noisy, rounds("bad", NOISY), rounds("bad", FLAT)).lines()


class Page(unittest.TestCase):
    def test_a_part_rewrites_only_its_table(self) -> None:
        new = TEXT.replace("old\n", f"\n{page.HEAD}\n| check | peer | 1.5 | 30 ns | 20 ns |\n\nMachine.\n\n")
        self.assertEqual(update({"a": GOOD}), (new, []))
        self.assertEqual(update({"a": GOOD}, new), (new, []))
        self.assertEqual(page.figures(new, "a", "check", "peer"), ["1.5", "30 ns", "20 ns"])

    def test_a_failed_part_keeps_its_table_and_the_next_one_runs(self) -> None:
        wrong = [f"x\ty\t{rest}\n" * 5 for rest in ("s\tnan\t1", "s\t1\t0", "s\t-1\t1", "s\t1\t", "h\t1\t1")]
        for output in [None, "", GOOD + "a warning", rounds("x", NOISY), "x\ty\ts\t1\t1\n" * 4, *wrong]:
            with self.subTest(output):
                self.assertEqual(update({"a-web": output, "a": GOOD}), (update({"a": GOOD})[0], ["a-web"]))

    def test_a_missing_marker_deletes_no_text(self) -> None:
        text = TEXT.replace("<!-- end -->", "", 1)
        self.assertEqual(update({"a-web": GOOD, "b": GOOD}, text), (text, ["a-web", "b"]))

    def test_a_part_on_two_pages_is_written_to_neither(self) -> None:
        self.assertEqual(update_pages({"a": GOOD}, [TEXT, TEXT]), ([TEXT, TEXT], ["a"]))

    def test_the_pages_have_every_part_once(self) -> None:
        self.assertCountEqual(MARKER.findall(PAGE + MORE), TARGETS)

    def test_a_whole_run_writes_every_table_of_both_pages(self) -> None:
        outputs = {part: rounds(part, FLAT) for part in TARGETS}
        written, failed = update_pages(outputs, [file.read_text(encoding="utf-8") for file in page.PAGES])
        self.assertEqual(failed, [])
        for old, new in zip([PAGE, MORE], written, strict=True):
            for part in MARKER.findall(old):
                self.assertEqual(page.figures(new, part, part, "peer"), ["1.0", "100 s", "100 s"])

    def test_the_page_names_each_library_that_is_faster_on_the_other_page(self) -> None:
        summary = PAGE.partition("## More benchmarks\n")[2].partition("\n## ")[0]
        faster = set()
        for part in MARKER.findall(MORE):
            *lines, _, caption = page.find(MORE, part)[0].strip().splitlines()
            for line in lines[2:]:
                _, _, beside, ratio, *_ = line.split("|")
                library = beside.partition(",")[0].strip()
                # The caption has the version of each library, which tells them from our own baselines.
                if f" {library.lower()} " in caption and float(ratio) > 1:
                    faster.add(library)
        self.assertTrue(faster)
        self.assertEqual([library for library in faster if library not in summary], [])

    def test_the_chart_shows_the_ratios_of_the_page(self) -> None:
        picture = (HERE.parent / "docs/performance.svg").read_text(encoding="utf-8")
        shown = re.findall(r"<!-- (.+ (?:than|as) .+) -->", picture)
        labels = [page.comparison(page.figures(PAGE + MORE, *row)[0], row[-1]) for _, *row in page.HEADLINES]
        self.assertEqual(shown, labels)

    def test_the_readme_opens_with_the_figures_of_the_page(self) -> None:
        readme = (HERE.parent / "README.md").read_text(encoding="utf-8")
        ratio, ours, _ = page.figures(PAGE, "traffic", "Python", "limits, moving window")
        self.assertIn(f"takes {ours} in Python, [{page.ratio(1 / float(ratio))} times faster]", readme)

    def test_a_label_says_which_side_is_faster(self) -> None:
        labels = [page.comparison(ratio, "limits, moving window") for ratio in ("0.030", "0.99", "1.0", "1.1")]
        times = "\N{MULTIPLICATION SIGN}"
        expected = [f"33{times} faster than", "as fast as", "as fast as", f"1.1{times} slower than"]
        self.assertEqual(labels, [f"{words} limits" for words in expected])

    def test_all_tables_come_from_one_machine(self) -> None:
        self.assertEqual(len(set(re.findall(r"(?m)^(\d+ cores of .*?), Linux", PAGE + MORE))), 1)
