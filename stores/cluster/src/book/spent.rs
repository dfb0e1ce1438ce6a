//! Drops the shares of exited members from keys that stay busy.
//!
//! A sweep removes a row only when all of it is idle. Until then the row would gain a share with each recycled worker.
//! A share is *spent* at a time if no decision from then on counts any of its permits. Only its own process can refund
//! them, so a spent share of a process that is gone can go.
//!
//! # Invariant
//!
//! Dropping changes no sum: not the present one, nor one after later calls. A former leader may bring back its copy of
//! a dropped share, which is spent too and adds nothing. That is why shares are dropped and never merged into another
//! member's: the returning copy would count twice. `docs/internals/cluster-protocol.md` has the exceptions, such as a
//! former leader that nobody expects any more.
//!
//! `node/tests/recycling.rs` compares each reply with that of a cluster that drops nothing.

use super::row::Row;
use super::rule::Rule;
use super::share::Share;
use super::sum::{clock_ms, last_full};
use crate::node::NodeId;
use ratelimit_core::records::MAX_AHEAD_MS;

/// What a sweep needs to know about the processes.
pub(crate) trait Membership {
    /// Returns whether a process has left, has certainly exited, or was lost long ago. It is false for the process that
    /// sweeps.
    fn is_gone(&self, id: NodeId) -> bool;

    /// Returns for how long a share has to be spent before it is dropped, in case the sweeping process is mistaken.
    fn margin_ms(&self) -> u64;
}

/// The times of a sweep.
#[derive(Clone, Copy)]
pub(super) struct SweepTimes {
    pub(super) began_ms: u64,
    /// Shares go that were spent by then. It is earlier by the [margin](Membership::margin_ms).
    pub(super) spent_by_ms: u64,
}

impl Row {
    /// Drops the shares of gone processes that are spent.
    pub(super) fn drop_spent(&mut self, rules: &[Rule], times: SweepTimes, membership: &impl Membership) {
        if !self.shares.iter().any(|(id, _)| membership.is_gone(*id)) {
            return;
        }
        let shares = self.all();
        #[cfg(test)]
        let sum_before = super::sum::sum(rules, &shares);
        // The sum describes the key at its own clock. So the newest share stays, and the cached sum is still right.
        let by_ms = times.spent_by_ms.min(clock_ms(&shares));
        // For each policy, the earliest time whose permits it still counts at `by_ms`.
        let mut counted_from = Vec::new();
        for (policy, rule) in rules.iter().enumerate() {
            counted_from.push(match *rule {
                Rule::Window(window) => window.bounds_ms(by_ms).start,
                Rule::Log(window) => (by_ms + 1).saturating_sub(window.span_ms()),
                // A clamp may still move those permits back, and then the bucket has not been full.
                Rule::Bucket { .. } if last_full(&shares, policy) > times.began_ms + MAX_AHEAD_MS => 0,
                Rule::Bucket { refill, .. } => refilled_at_ms(&shares, policy, refill, by_ms),
            });
        }
        self.shares.retain(|(id, share)| !(share.is_spent(rules, &counted_from, by_ms) && membership.is_gone(*id)));
        self.shares.shrink_to(2 * self.shares.len());
        // The cached sum would hide a mistake until the next leader adds up the shares.
        #[cfg(test)]
        assert_eq!(super::sum::sum(rules, &self.all()), sum_before, "a dropped share still counted");
    }
}

impl Share {
    fn is_spent(&self, rules: &[Rule], counted_from: &[u64], by_ms: u64) -> bool {
        // A backup may be the only copy of a block. It leaves this share once the members have it.
        if self.backup().is_some() || self.clock_ms >= by_ms {
            return false;
        }
        rules.iter().zip(counted_from).enumerate().all(|(policy, (rule, from_ms))| match rule {
            // A refunded permit keeps the share too, so that it still overrides an older copy which has that permit.
            Rule::Window(_) | Rule::Log(_) => rule.grant_time_ms(self.clock_ms) < *from_ms,
            Rule::Bucket { .. } => self.taken(policy).iter().all(|(full_at_ms, _)| full_at_ms < from_ms),
        })
    }
}

/// Returns the latest time up to `at_ms` by which a bucket had refilled all earlier entries, or 0.
///
/// Age says nothing here. The deficit is all that was taken since the bucket was full, minus the refill since then, so
/// dropping even the oldest of those permits would refill the bucket. And one process's `full_at_ms` is no proof: it
/// may have been decided without the shares of the others.
fn refilled_at_ms(shares: &[&Share], policy: usize, refill: u64, at_ms: u64) -> u64 {
    let taken = shares.iter().flat_map(|share| share.taken(policy)).copied();
    let mut taken: Vec<_> = taken.filter(|(full_at_ms, _)| *full_at_ms < at_ms).collect();
    taken.sort_unstable();
    taken.push((at_ms, 0));
    let (mut refilled_ms, mut previous_ms, mut deficit) = (0, 0, 0_u64);
    for (full_at_ms, units) in taken {
        deficit = deficit.saturating_sub((full_at_ms - previous_ms).saturating_mul(refill));
        if deficit == 0 {
            refilled_ms = full_at_ms;
        }
        deficit = deficit.saturating_add(units);
        previous_ms = full_at_ms;
    }
    refilled_ms
}
