//! Load shedding: which checks an overloaded server can still answer in time.
//!
//! Behind a queue that is longer than the deadline, a server works at full speed and decides nothing. Two rules prevent that:
//!
//! - **The backlog** is bounded by what the server answers in three quarters of a caller's time. That covers queues
//!   outside this process. It applies once nothing but late replies has arrived for a while.
//! - **The margin** is the time that a check must have left when it leaves a store's queue inside this process. It
//!   applies once checks expire in that queue, and those that do not are answered late.
//!
//! Both need late replies, so a store that answers in time sheds nothing, however distant it is and whatever the burst.

use crate::sync::Lock;

/// An overload starts after this many late replies in a row, if they span a quarter of the deadline. The replies that a
/// stall or a slow login has held back arrive together.
const MIN_LATE_REPLIES: u32 = 8;
/// A rule ends this many deadlines after the last sign of a long queue.
const CALM_DEADLINES: u64 = 3;
/// It ends this many deadlines after the late replies that started it, at the latest. A server that has become slower
/// for good shows the same signs, and shedding would never cure it.
const MAX_DEADLINES: u64 = 30;
/// Cleanup may always have this many requests in flight, unless checks are being shed.
const MIN_CLEANUP: u64 = 4;

/// What one process knows about the queue before a server.
#[derive(Default)]
pub(super) struct Load(Lock<State>);

/// A request's place in that queue.
#[derive(Clone, Copy)]
pub(super) struct Position {
    pub(super) number: u64,
    /// A store's queue must not send it after this time.
    pub(super) send_until_ms: u64,
    /// The backlog when it was sent, including itself.
    backlog: u64,
    sent_ms: u64,
    deadline_ms: u64,
    key_hash: Option<u64>,
}

impl Position {
    pub(super) fn is_past_deadline(&self, now_ms: u64) -> bool {
        now_ms >= self.sent_ms + self.deadline_ms
    }
}

/// A request that is about to be sent.
pub(super) struct Candidate {
    pub(super) key_hash: Option<u64>,
    pub(super) deadline_ms: u64,
    pub(super) send_until_ms: u64,
    /// For how long a reply is of any use. `None` for a write, which is never shed.
    pub(super) useful_ms: Option<u64>,
}

#[derive(Default)]
struct State {
    /// The numbers of the newest request, and of the newest that has a reply. The backlog is their difference, so a
    /// request that was overtaken does not count: it is lost, or slow for a reason of its own.
    sent: u64,
    answered: u64,
    last_sent_ms: u64,
    /// The server's speed: the request `answered` had this backlog, and took this long.
    last_backlog: u64,
    last_latency_ms: u64,
    min_latency_ms: Option<u64>,
    late_streak: Option<LateStreak>,
    /// While the backlog is bounded.
    overload: Period,
    /// Set if only one key has been slow. That may be a locked row, so other keys are not shed.
    only_slow_key: Option<u64>,
    /// While checks expire in a queue of this process.
    overflow: Period,
    margin_ms: u64,
}

struct LateStreak {
    since_ms: u64,
    replies: u32,
    only_key: Option<u64>,
}

/// The time for which a rule applies.
#[derive(Default)]
struct Period {
    ends_ms: u64,
    latest_end_ms: u64,
}

impl Period {
    fn starting(now_ms: u64, deadline_ms: u64) -> Period {
        Period { ends_ms: now_ms + CALM_DEADLINES * deadline_ms, latest_end_ms: now_ms + MAX_DEADLINES * deadline_ms }
    }

    fn includes(&self, now_ms: u64) -> bool {
        now_ms < self.ends_ms
    }

    fn prolong(&mut self, now_ms: u64, deadline_ms: u64) {
        if self.includes(now_ms) {
            self.ends_ms = (now_ms + CALM_DEADLINES * deadline_ms).max(self.ends_ms).min(self.latest_end_ms);
        }
    }
}

impl Load {
    /// Adds a request to the backlog. Returns `None` if it is shed.
    pub(super) fn admit(&self, request: Candidate, now_ms: u64) -> Option<Position> {
        let Candidate { key_hash, deadline_ms, mut send_until_ms, useful_ms } = request;
        let mut state = self.0.lock();
        if let Some(useful_ms) = useful_ms {
            // The backlog may be lost with its connection, and then only a new request can show that.
            let is_probe = now_ms >= state.last_sent_ms + deadline_ms;
            if state.is_bounded(key_hash, now_ms) && state.backlog() > state.replies_in(useful_ms * 3 / 4) && !is_probe
            {
                return None;
            }
            if state.has_margin(now_ms) {
                send_until_ms = send_until_ms.min(now_ms + useful_ms - state.margin_ms.min(useful_ms / 2));
            }
        }
        state.sent += 1;
        state.last_sent_ms = now_ms;
        let backlog = state.backlog();
        Some(Position { number: state.sent, send_until_ms, backlog, sent_ms: now_ms, deadline_ms, key_hash })
    }

    /// Records a reply. One that was only read late, because its caller was stalled, is not late.
    pub(super) fn replied(&self, request: &Position, is_late: bool, now_ms: u64) {
        let mut state = self.0.lock();
        if is_late {
            state.widen_margin(request, now_ms);
        }
        if request.number <= state.answered {
            return;
        }
        state.measure(request, now_ms);
        if is_late {
            state.count_late_reply(request, now_ms);
        } else {
            state.late_streak = None;
        }
    }

    /// Records that a request has no reply at its deadline. Replies can be too late for anyone to read them.
    pub(super) fn timed_out(&self, request: &Position, now_ms: u64) {
        let mut state = self.0.lock();
        if request.number > state.answered {
            state.overload.prolong(now_ms, request.deadline_ms);
        }
    }

    /// Records that a store has ended a request without sending it.
    pub(super) fn not_sent(&self, request: &Position, now_ms: u64) {
        // One that has not waited long was cancelled.
        if now_ms < request.sent_ms + request.deadline_ms / 2 {
            return;
        }
        let mut state = self.0.lock();
        if state.overflow.includes(now_ms) {
            state.overflow.prolong(now_ms, request.deadline_ms);
        } else {
            state.overflow = Period::starting(now_ms, request.deadline_ms);
            state.margin_ms = 0;
        }
    }

    /// Returns whether either rule applies to a key.
    pub(super) fn is_shedding(&self, key_hash: Option<u64>, now_ms: u64) -> bool {
        let state = self.0.lock();
        state.is_bounded(key_hash, now_ms) || state.has_margin(now_ms)
    }

    /// Returns how many rollbacks or tombstones may be in flight. They delay a check by an eighth of its deadline, so
    /// they get a sixth of an overloaded server, and the spare time of another.
    pub(super) fn cleanup_share(&self, deadline_ms: u64, now_ms: u64) -> usize {
        let state = self.0.lock();
        let at_least = if state.overload.includes(now_ms) { 1 } else { MIN_CLEANUP };
        state.replies_in(deadline_ms / 8).max(at_least).try_into().unwrap_or(usize::MAX)
    }

    /// Returns the number of the newest request that has a reply.
    pub(super) fn answered(&self) -> u64 {
        self.0.lock().answered
    }
}

impl State {
    fn backlog(&self) -> u64 {
        self.sent - self.answered
    }

    /// Returns how many requests of this process the server answers in so many milliseconds.
    fn replies_in(&self, ms: u64) -> u64 {
        self.last_backlog.saturating_mul(ms) / self.last_latency_ms.max(1)
    }

    fn is_bounded(&self, key_hash: Option<u64>, now_ms: u64) -> bool {
        self.overload.includes(now_ms) && (self.only_slow_key.is_none() || self.only_slow_key == key_hash)
    }

    fn has_margin(&self, now_ms: u64) -> bool {
        self.overflow.includes(now_ms) && self.margin_ms > 0
    }

    fn widen_margin(&mut self, request: &Position, now_ms: u64) {
        // It has taken at least this long since it left the queue.
        if let Some(service_ms) = now_ms.checked_sub(request.send_until_ms) {
            self.margin_ms = self.margin_ms.max(service_ms + request.deadline_ms / 16);
        }
    }

    fn measure(&mut self, request: &Position, now_ms: u64) {
        let latency_ms = now_ms.saturating_sub(request.sent_ms);
        let min_latency_ms = self.min_latency_ms.unwrap_or(latency_ms).min(latency_ms);
        self.answered = request.number;
        self.last_backlog = request.backlog;
        self.last_latency_ms = latency_ms;
        self.min_latency_ms = Some(min_latency_ms);

        // While the bound is needed, it keeps the latency near three quarters of the deadline.
        let is_near_bound = latency_ms >= request.deadline_ms * 2 / 3;
        let has_queued = latency_ms >= min_latency_ms + request.deadline_ms / 8;
        if is_near_bound && has_queued {
            self.overload.prolong(now_ms, request.deadline_ms);
            if self.only_slow_key != request.key_hash {
                self.only_slow_key = None;
            }
        }
    }

    fn count_late_reply(&mut self, request: &Position, now_ms: u64) {
        let first = LateStreak { since_ms: now_ms, replies: 0, only_key: request.key_hash };
        let streak = self.late_streak.get_or_insert(first);
        streak.replies = streak.replies.saturating_add(1);
        if streak.only_key != request.key_hash {
            streak.only_key = None;
        }
        if streak.replies >= MIN_LATE_REPLIES && now_ms >= streak.since_ms + request.deadline_ms / 4 {
            self.only_slow_key = streak.only_key;
            self.overload = Period::starting(now_ms, request.deadline_ms);
        }
    }
}
