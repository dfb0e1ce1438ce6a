"""Tests the model's calendars and steps against their guarantees."""

import unittest
from collections import Counter

import policy_text
import window_code
from dice import Dice
from model import Limiter
from periods import CYCLE_MS, LONGEST_DAYS, Calendar, utc_ms
from policy import DAY_MS
from quotas.calendar_traffic import stepped_policy

KEY = {"text": "a"}


def lengths_in_days(periods: Calendar, after_ms: int, count: int) -> Counter:
    lengths, start_ms = Counter(), periods.end(after_ms)
    for _ in range(count):
        end_ms = periods.end(start_ms)
        lengths[(end_ms - start_ms) / DAY_MS] += 1
        start_ms = end_ms
    return lengths


class Calendars(unittest.TestCase):
    def test_400_years_beyond_9999_have_97_leap_years(self) -> None:
        self.assertEqual(lengths_in_days(Calendar("year", 0, 345), utc_ms("9800-06-01"), 400), {365: 303, 366: 97})

    def test_weeks_continue_across_a_cycle(self) -> None:
        self.assertEqual(lengths_in_days(Calendar("week", 6, -720), CYCLE_MS - 30 * DAY_MS, 10), {7: 10})

    def test_every_start_day_gives_48_months_in_4_years(self) -> None:
        for start in range(31):
            lengths = lengths_in_days(Calendar("month", start), utc_ms("2027-01-01"), 48)
            self.assertEqual(sum(lengths.elements()), 1461)
            self.assertLessEqual(set(lengths), {28, 29, 30, LONGEST_DAYS["month"]})

    def test_every_calendar_has_its_own_code_and_string(self) -> None:
        self.assertEqual(len(window_code.CALENDARS), (1 + 7 + 31 + 1) * 105 - 1)
        for code in window_code.CALENDARS:
            policy = window_code.decode({"algorithm": "fixed_window", "limit": 1, "window_ms": code})
            self.assertEqual(policy_text.parse(policy_text.write([policy])), [policy])
            self.assertEqual(window_code.encode(policy), code)


class Steps(unittest.TestCase):
    def test_the_limit_holds_in_every_span_and_a_permit_is_at_most_one_step_late(self) -> None:
        for index in range(100):
            dice = Dice(1, index)
            policy = stepped_policy(dice)
            limiter, now_ms, allowed = Limiter([policy]), 0, []
            limit, window_ms, step_ms = policy["limit"], policy["window_ms"], policy["step_ms"]
            for _ in range(100):
                cost = dice.spread(1, limit)
                made = limiter.check(KEY, now_ms, cost)
                if made["kind"] == "allowed":
                    allowed.append((now_ms, cost))
                    self.assertLessEqual(sum(n for time, n in allowed if time >= now_ms - window_ms), limit)
                    self.assertLessEqual(len(limiter.rows[0, b"a"].states[0]), window_ms // step_ms + 1)
                    now_ms += dice.spread(0, 2 * step_ms)
                    continue
                self.assertGreater(cost + sum(n for time, n in allowed if time > now_ms - window_ms - step_ms), limit)
                now_ms += made["retry_after_ms"]
                self.assertEqual(limiter.peek(KEY, now_ms - 1, cost)["retry_after_ms"], 1)
                self.assertEqual(limiter.peek(KEY, now_ms, cost)["kind"], "allowed")
