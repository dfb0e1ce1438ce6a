//! The detection of an overload: its start, and its end.
//!
//! Only an overloaded server gets faster with a shorter backlog. One that is merely slow or distant does not, so shedding
//! would only keep it from counting. A growing latency tells the two apart.
//!
//! [`Overload::observe`] sees each wave of replies, and moves the *period* in which checks are shed:
//!
//! | observation | effect on the period |
//! |---|---|
//! | a streak of late replies whose latency grows, or that has lasted two deadlines | starts it, or renews its end and cap |
//! | a high latency that lasts, or a timeout | moves its end, up to the cap |
//! | a high latency that lasts while most checks are shed | renews its end and cap |
//! | a high latency with a much shorter backlog | ends it at once |
//! | none of these for three deadlines | lets it end |

use super::Admitted;
use super::period::ActivePeriod;
use super::ratios::{FLOOD_FACTOR, HIGH_LATENCY, QUEUE_DELAY, STANDING_QUEUE, USELESS_SHEDDING_FACTOR};
use super::wave::Wave;

/// An overload starts after this many late replies in consecutive waves, if their latency grows. Fewer can be a blip.
const MIN_LATE_REPLIES: u32 = 8;
/// A queue that is full, or that rollbacks keep from draining, does not grow. So shedding is also tried once after this
/// many deadlines of late replies.
const TRIAL_DEADLINES: u64 = 2;

#[derive(Default)]
pub(super) struct Overload {
    period: ActivePeriod,
    /// The replies that started the period.
    first_wave: Wave,
    /// The checks that were shed and admitted since the period started.
    shed: u64,
    admitted: u64,
    /// Set if only one key has been slow. That may be a locked row, so other keys are not shed.
    only_key: Option<u64>,
    /// The start of the current run of waves with a high latency.
    slow_since_ms: Option<u64>,
    late_streak: Option<LateStreak>,
}

/// Consecutive waves that each had a late reply.
struct LateStreak {
    replies: u32,
    only_key: Option<u64>,
    min_latency_ms: u64,
    /// By how much the latency must grow to show a queue. A slow server's latency is steady, and after a stall it falls.
    growth_ms: u64,
    /// When shedding is tried although the latency has not grown. `None` once the streak has started a period.
    trial_at_ms: Option<u64>,
}

impl Overload {
    pub(super) fn applies_to(&self, key_hash: Option<u64>, deadline_ms: u64, now_ms: u64) -> bool {
        self.period.applies_to(deadline_ms, now_ms) && (self.only_key.is_none() || self.only_key == key_hash)
    }

    pub(super) fn count_check(&mut self, is_shed: bool) {
        if is_shed {
            self.shed += 1;
        } else {
            self.admitted += 1;
        }
    }

    /// Replies can be too late for anyone to read them, so a timeout is a sign of a long queue too.
    pub(super) fn timed_out(&mut self, request: &Admitted, now_ms: u64) {
        if self.period.includes(now_ms) {
            self.period.prolong(request.deadline_ms, now_ms);
        }
    }

    /// Records a wave that has ended.
    pub(super) fn observe(&mut self, wave: &Wave, has_queue: bool) {
        if wave.latency_ms >= HIGH_LATENCY.of(wave.deadline_ms) {
            let since_ms = *self.slow_since_ms.get_or_insert(wave.began_ms);
            self.end_if_useless(wave);
            if has_queue && wave.began_ms >= since_ms + STANDING_QUEUE.of(wave.deadline_ms) {
                self.prolong(wave);
            }
        } else {
            self.slow_since_ms = None;
        }
        if wave.late_replies > 0 {
            self.count_late_replies(wave);
        } else {
            self.late_streak = None;
        }
    }

    /// Ends the period if the latency is still high with a much shorter backlog, because then the server is only slow.
    fn end_if_useless(&mut self, wave: &Wave) {
        let has_short_backlog = USELESS_SHEDDING_FACTOR * wave.backlog < self.first_wave.backlog;
        // The server now answers `backlog` requests in `latency_ms`. This compares that with the start of the period.
        let has_lost_throughput = USELESS_SHEDDING_FACTOR * wave.backlog < self.first_wave.replies_in(wave.latency_ms);
        if self.period.includes(wave.began_ms) && has_short_backlog && has_lost_throughput {
            self.period = ActivePeriod::default();
            // The server is this slow without a queue, so this streak starts another period only at about twice the latency.
            if let Some(streak) = &mut self.late_streak {
                streak.growth_ms = wave.latency_ms;
            }
        }
    }

    /// Keeps shedding because a queue still stands. A slow reply for another key extends shedding to all keys.
    fn prolong(&mut self, wave: &Wave) {
        // In a flood, one second without shedding would queue many seconds of work, so the period's cap moves too.
        let is_flood = self.shed > FLOOD_FACTOR * self.admitted;
        if self.period.includes(wave.began_ms) && is_flood {
            self.period.start(wave.deadline_ms, wave.began_ms);
        } else {
            self.period.prolong(wave.deadline_ms, wave.began_ms);
        }
        if self.only_key != wave.slowest_key {
            self.only_key = None;
        }
    }

    /// Adds a wave to the streak, and starts a period if the streak shows an overload.
    fn count_late_replies(&mut self, wave: &Wave) {
        let streak = self.late_streak.get_or_insert(LateStreak {
            replies: 0,
            only_key: wave.slowest_key,
            min_latency_ms: wave.latency_ms,
            growth_ms: QUEUE_DELAY.of(wave.deadline_ms),
            trial_at_ms: Some(wave.began_ms + TRIAL_DEADLINES * wave.deadline_ms),
        });
        streak.replies = streak.replies.saturating_add(wave.late_replies);
        streak.min_latency_ms = streak.min_latency_ms.min(wave.latency_ms);
        if streak.only_key != wave.slowest_key {
            streak.only_key = None;
        }
        let has_grown = wave.latency_ms > streak.min_latency_ms + streak.growth_ms;
        let is_trial_due = streak.trial_at_ms.is_some_and(|at_ms| wave.began_ms >= at_ms);
        if streak.replies < MIN_LATE_REPLIES || !(has_grown || is_trial_due) {
            return;
        }
        streak.trial_at_ms = None;
        if !self.period.includes(wave.began_ms) {
            self.first_wave = *wave;
            self.shed = 0;
            self.admitted = 0;
            self.only_key = streak.only_key;
        }
        self.period.start(wave.deadline_ms, wave.began_ms);
        self.period.note_late_reply(wave.latency_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::{Admitted, Overload, Wave};

    const DEADLINE_MS: u64 = 1_200;

    /// Returns a wave with a backlog of 900. From the deadline on, its four replies are late.
    fn wave(began_ms: u64, latency_ms: u64) -> Wave {
        let late_replies = if latency_ms >= DEADLINE_MS { 4 } else { 0 };
        Wave { began_ms, latency_ms, late_replies, backlog: 900, deadline_ms: DEADLINE_MS, ..Wave::default() }
    }

    fn after(mut overload: Overload, waves: &[Wave]) -> Overload {
        for wave in waves {
            overload.observe(wave, true);
        }
        overload
    }

    /// Returns an overload that started at 100 ms with a latency of 1,500 ms, and has had a quick wave since.
    fn overloaded() -> Overload {
        after(Overload::default(), &[wave(0, 1_200), wave(100, 1_500), wave(200, 10)])
    }

    /// The end and the cap of `overloaded`.
    const END_MS: u64 = 100 + 3 * DEADLINE_MS;
    const CAP_MS: u64 = 100 + 30 * DEADLINE_MS;

    /// Returns when shedding ends if nothing else happens, or 0 if there is no period.
    fn end_ms(overload: &Overload) -> u64 {
        (0..100 * DEADLINE_MS).find(|&now_ms| !overload.applies_to(None, DEADLINE_MS, now_ms)).unwrap()
    }

    fn time_out(overload: &mut Overload, now_ms: u64) {
        let sent_ms = now_ms - DEADLINE_MS;
        let request = Admitted {
            number: 1,
            send_until_ms: now_ms,
            backlog: 900,
            sent_ms,
            deadline_ms: DEADLINE_MS,
            key_hash: None,
        };
        overload.timed_out(&request, now_ms);
    }

    /// Returns when shedding ends if requests keep timing out.
    fn cap_ms(mut overload: Overload) -> u64 {
        for deadlines in 1..50 {
            time_out(&mut overload, deadlines * DEADLINE_MS);
        }
        end_ms(&overload)
    }

    #[test]
    fn eight_late_replies_in_a_row_start_the_period_if_their_latency_grows() {
        let end_after = |waves: &[Wave]| end_ms(&after(Overload::default(), waves));
        let (first, grown) = (wave(0, 1_200), wave(100, 1_351));
        assert_eq!(end_after(&[first, grown]), 100 + 3 * DEADLINE_MS);
        assert_eq!(end_after(&[first, wave(100, 1_350)]), 0, "jitter");
        assert_eq!(end_after(&[first, Wave { late_replies: 3, ..grown }]), 0, "a blip");
        assert_eq!(end_after(&[first, wave(50, 1_199), grown]), 0, "two streaks");
    }

    #[test]
    fn two_deadlines_of_late_replies_start_the_period_once() {
        let steady = after(Overload::default(), &[wave(0, 1_500), wave(2_399, 1_500)]);
        assert_eq!(end_ms(&steady), 0);
        let tried = after(steady, &[wave(2_400, 1_500)]);
        assert_eq!(end_ms(&tried), 2_400 + 3 * DEADLINE_MS);
        assert_eq!(cap_ms(after(tried, &[wave(5_000, 1_500)])), 2_400 + 30 * DEADLINE_MS);
    }

    #[test]
    fn another_streak_renews_the_end_and_the_cap() {
        let overload = after(overloaded(), &[wave(1_900, 1_200), wave(2_000, 1_500)]);
        assert_eq!(end_ms(&overload), 2_000 + 3 * DEADLINE_MS);
        assert_eq!(cap_ms(overload), 2_000 + 30 * DEADLINE_MS);
    }

    #[test]
    fn a_high_latency_that_lasts_moves_the_end_up_to_the_cap() {
        let end_after = |waves: &[Wave]| end_ms(&after(overloaded(), waves));
        assert_eq!(end_after(&[wave(1_000, 800), wave(1_400, 800)]), 1_400 + 3 * DEADLINE_MS);
        assert_eq!(end_after(&[wave(1_000, 800), wave(1_399, 800)]), END_MS, "a burst");
        assert_eq!(end_after(&[wave(1_000, 800), wave(CAP_MS - 1, 800)]), CAP_MS);
    }

    #[test]
    fn a_timeout_moves_the_end_up_to_the_cap() {
        let mut overload = overloaded();
        time_out(&mut overload, 2_000);
        assert_eq!(end_ms(&overload), 2_000 + 3 * DEADLINE_MS);
        assert_eq!(cap_ms(overload), CAP_MS);
    }

    #[test]
    fn a_high_latency_that_lasts_renews_the_cap_while_most_checks_are_shed() {
        for (shed, expected_cap_ms) in [(2, CAP_MS), (3, 1_400 + 30 * DEADLINE_MS)] {
            let mut overload = overloaded();
            overload.count_check(false);
            for _ in 0..shed {
                overload.count_check(true);
            }
            let overload = after(overload, &[wave(1_000, 800), wave(1_400, 800)]);
            assert_eq!(end_ms(&overload), 1_400 + 3 * DEADLINE_MS);
            assert_eq!(cap_ms(overload), expected_cap_ms, "{shed} shed for one admitted");
        }
    }

    #[test]
    fn a_high_latency_with_a_much_shorter_backlog_ends_the_period_at_once() {
        let end_after =
            |backlog, latency_ms| end_ms(&after(overloaded(), &[Wave { backlog, ..wave(300, latency_ms) }]));
        assert_eq!(end_after(299, 2_000), 0);
        assert_eq!(end_after(300, 2_000), END_MS, "a third of the backlog");
        assert_eq!(end_after(199, 1_000), 0);
        assert_eq!(end_after(200, 1_000), END_MS, "a third of the throughput");
        assert_eq!(end_after(1, 799), END_MS, "shedding has helped");
    }

    #[test]
    fn the_period_ends_after_three_deadlines_without_a_sign_of_a_queue() {
        let mut overload = after(overloaded(), &[wave(1_000, 799), wave(2_000, 799)]);
        // A high latency is no such sign if the server has never been faster.
        overload.observe(&wave(2_500, 800), false);
        overload.observe(&wave(3_500, 800), false);
        assert_eq!(end_ms(&overload), END_MS);
        time_out(&mut overload, END_MS);
        assert_eq!(end_ms(&overload), END_MS, "a timeout resumes no period");
    }
}
