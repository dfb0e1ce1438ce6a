"""The picture in docs/concepts.md, and the numbers that the page reads from it, match the reference model."""

import unittest

import manual
from draw_algorithms import BURST_MS, PICTURE, POLICIES, draw, replay


class Picture(unittest.TestCase):
    def test_the_committed_picture_is_current(self) -> None:
        self.assertEqual(PICTURE.read_text(encoding="utf-8"), draw(), "run python3 scripts/draw_algorithms.py")

    def test_the_page_states_how_much_of_the_burst_each_algorithm_allows(self) -> None:
        section = manual.page("docs/concepts.md").section("Algorithms")
        for name, policy in POLICIES.items():
            with self.subTest(name):
                allowed = replay(policy).count_allowed(BURST_MS)
                self.assertEqual(section.row(name)[1], f"{allowed} of {len(BURST_MS)}")


if __name__ == "__main__":
    unittest.main()
