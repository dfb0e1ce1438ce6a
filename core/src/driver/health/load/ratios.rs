//! The ratios of load shedding. Unless its comment says otherwise, a `Ratio` is a share of the deadline.
//!
//! Only the relations that are stated here are derived. The values are heuristics, so run `make simulate-overload` after
//! a change.

#[derive(Clone, Copy)]
pub(super) struct Ratio(u64, u64);

impl Ratio {
    pub(super) const fn of(self, ms: u64) -> u64 {
        ms * self.0 / self.1
    }
}

/// The latency at which shedding holds an overloaded server, as a share of the time that the caller can wait. A long
/// queue keeps the server working at full speed. The last quarter absorbs jitter and errors of the estimate.
pub(super) const TARGET_LATENCY: Ratio = Ratio(3, 4);

/// A latency above this shows that shedding is still needed. It must be a little below `TARGET_LATENCY`, because
/// successful shedding leaves no late replies as evidence.
pub(super) const HIGH_LATENCY: Ratio = Ratio(2, 3);

/// How long the latency must stay above `HIGH_LATENCY`. A burst that fits the deadline also gets there, but is worked off
/// within the remaining third.
pub(super) const STANDING_QUEUE: Ratio = Ratio(1, 3);

/// A rise in latency by more than this is taken for a queue. A smaller one may be jitter.
pub(super) const QUEUE_DELAY: Ratio = Ratio(1, 8);

/// By how much rollbacks and tombstones may delay a check. The whole queue is `TARGET_LATENCY` long, so they get
/// (1/8) / (3/4), or a sixth, of an overloaded server.
pub(super) const CLEANUP_DELAY: Ratio = Ratio(1, 8);

/// Replies within this time form one wave. It is long enough for the replies of one batch, and short enough to give
/// many measurements per deadline.
pub(super) const WAVES_PER_DEADLINE: u64 = 32;

/// A request that was dropped unsent at this age has expired in its queue. A younger one was cancelled. It must not be
/// above 1 - `MAX_MARGIN`, or requests that expire early because of the margin would count as cancelled.
pub(super) const EXPIRED_AGE: Ratio = Ratio(1, 2);

/// What the margin adds to the measured round trip, so that a slightly slower reply is still in time.
pub(super) const MARGIN_SLACK: Ratio = Ratio(1, 16);

/// The largest margin, also as a share of a caller's shorter timeout. The rest is left for waiting in the queue, so that
/// one stall cannot make every request expire at once.
pub(super) const MAX_MARGIN: Ratio = Ratio(1, 2);

/// Shedding is useless once both the backlog and the throughput have fallen by more than this factor. An overloaded
/// server keeps its throughput with a shorter backlog, and the wide factor allows for noise in the estimate.
pub(super) const USELESS_SHEDDING_FACTOR: u64 = 3;

/// With more than this many shed checks for each admitted one, the traffic is a flood. A server that is only slow would
/// have met `USELESS_SHEDDING_FACTOR` first, because admitting less than a third of its calls cuts its throughput as much.
pub(super) const FLOOD_FACTOR: u64 = 2;
