"""Each rule rejects the figures that break it, and the table covers what it should."""

import unittest
from collections import Counter
from dataclasses import replace

from cells import EVENTS, LIMITS, STORES, TABLE, Cell
from rules import Measurement, length_s
from traffic import Second


def measured(event, changed_seconds, **changes):
    """Returns a perfect run with some seconds changed."""
    cell = Cell.named(f"redis-rate-allow-{event}-1")
    seconds = [Second(100, Counter(store=100), commands=100, bytes=1000)] * length_s(cell, is_brief=False)
    for index in changed_seconds:
        seconds[index] = replace(seconds[index], **changes)
    return Measurement(cell, seconds)


class Rules(unittest.TestCase):
    def test_the_store_decides_half_of_a_sustained_overload(self):
        for share, expected in ((50, []), (49, ["goodput"])):
            run = measured("sustained", range(16, 36), outcomes=Counter(store=share, local=100 - share))
            self.assertEqual(run.violations(), expected)

    def test_the_recovery_takes_at_most_ten_seconds_and_lasts(self):
        for seconds, expected in ((range(6, 21), []), (range(6, 22), ["recovery"]), ([-1], ["recovery"])):
            self.assertEqual(measured("spike", seconds, outcomes=Counter(store=95, local=5)).violations(), expected)

    def test_the_costs_return(self):
        self.assertEqual(measured("spike", range(6, 31), commands=200, bytes=2000).violations(), [])
        self.assertEqual(measured("spike", range(6, 36), commands=120).violations(), ["commands"])
        self.assertEqual(measured("spike", range(6, 36), bytes=1200).violations(), ["bytes"])

    def test_one_sweep_is_no_lasting_cost(self):
        self.assertEqual(measured("spike", [33], bytes=2000).violations(), [])
        self.assertEqual(measured("spike", [33, 34], bytes=2000).violations(), ["bytes"])

    def test_only_a_stall_excuses_failing_open(self):
        for event, second, expected in (("stall", 7, []), ("stall", 10, ["fails open"]), ("spike", 7, ["fails open"])):
            self.assertEqual(measured(event, [second], outcomes=Counter(store=99, open=1)).violations(), expected)

    def test_every_call_is_decided(self):
        self.assertEqual(measured("spike", [7], outcomes=Counter(store=99)).violations(), ["calls without a decision"])

    def test_a_proxy_that_counts_nothing_fails_the_cell(self):
        self.assertEqual(measured("spike", range(36), commands=0).violations(), ["calibration"])

    def test_a_starved_run_neither_passes_nor_fails(self):
        for outcomes, verdict in ((Counter(store=100), "passed"), (Counter(open=100), "failed")):
            self.assertEqual(measured("spike", [7], outcomes=outcomes).verdict(), verdict)
            self.assertEqual(measured("spike", [7], outcomes=outcomes, lag_s=0.5).verdict(), "starved")

    def test_the_table_has_each_store_limit_mode_and_event(self):
        words = {word for name in TABLE for word in name.split("-")}
        self.assertEqual(words, {*STORES, *LIMITS, *EVENTS, "allow", "local", "deny", "1", "4"} - {"none"})
