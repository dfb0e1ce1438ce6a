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
