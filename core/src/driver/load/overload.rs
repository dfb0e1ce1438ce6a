//! Whether a server is overloaded, and not merely slow or distant: only then does a shorter backlog make it faster.

use super::period::Period;
use super::{Position, Speed};

/// An overload starts after this many late replies in a row, if their latency grows.
const MIN_LATE_REPLIES: u32 = 8;

#[derive(Default)]
pub(super) struct Overload {
    period: Period,
    /// The server's speed when the period started.
    first_speed: Speed,
    /// Set if only one key has been slow. That may be a locked row, so other keys are not shed.
    only_key: Option<u64>,
    late_streak: Option<LateStreak>,
}

struct LateStreak {
    replies: u32,
    only_key: Option<u64>,
    min_latency_ms: u64,
    /// By how much the latency must grow to show a queue. That of a slow server is steady, and after a stall it falls.
    growth_ms: u64,
}

impl Overload {
    pub(super) fn applies_to(&self, key_hash: Option<u64>, deadline_ms: u64, now_ms: u64) -> bool {
        self.period.applies_to(deadline_ms, now_ms) && (self.only_key.is_none() || self.only_key == key_hash)
    }

    /// Replies can be too late for anyone to read them, so a timeout is a sign of a long queue too.
    pub(super) fn timed_out(&mut self, request: &Position, now_ms: u64) {
        self.period.prolong(request.deadline_ms, now_ms);
    }

    /// Records the reply to a request that was not overtaken.
    pub(super) fn replied(&mut self, request: &Position, speed: Speed, is_late: bool, now_ms: u64) {
        // While it is needed, shedding keeps the latency near three quarters of the deadline.
        let is_slow = speed.has_queued && speed.latency_ms >= request.deadline_ms * 2 / 3;
        if is_slow && self.period.includes(now_ms) {
            self.prolong_if_useful(request, speed, now_ms);
        }
        if is_late {
            self.count_late_reply(request, speed, now_ms);
        } else {
            self.late_streak = None;
        }
    }

    fn prolong_if_useful(&mut self, request: &Position, speed: Speed, now_ms: u64) {
        // An overloaded server keeps its throughput with a shorter backlog. One that is only slow loses it.
        let has_lost_throughput = 3 * speed.backlog < self.first_speed.replies_in(speed.latency_ms);
        if has_lost_throughput && 3 * speed.backlog < self.first_speed.backlog {
            self.period = Period::default();
            if let Some(streak) = &mut self.late_streak {
                streak.growth_ms = speed.latency_ms;
            }
            return;
        }
        self.period.prolong(request.deadline_ms, now_ms);
        if self.only_key != request.key_hash {
            self.only_key = None;
        }
    }

    fn count_late_reply(&mut self, request: &Position, speed: Speed, now_ms: u64) {
        let streak = self.late_streak.get_or_insert(LateStreak {
            replies: 0,
            only_key: request.key_hash,
            min_latency_ms: speed.latency_ms,
            growth_ms: request.deadline_ms / 8,
        });
        streak.replies = streak.replies.saturating_add(1);
        streak.min_latency_ms = streak.min_latency_ms.min(speed.latency_ms);
        if streak.only_key != request.key_hash {
            streak.only_key = None;
        }
        if streak.replies < MIN_LATE_REPLIES || speed.latency_ms < streak.min_latency_ms + streak.growth_ms {
            return;
        }
        if !self.period.includes(now_ms) {
            self.first_speed = speed;
            self.only_key = streak.only_key;
        }
        self.period.start(request.deadline_ms, now_ms);
        self.period.note_late_reply(speed.latency_ms);
    }
}
