//! Removes idle keys and [spent shares](super::spent), a slice at a time. A long step would look like a pause of the
//! leader, which ends its session.

use super::spent::SweepTimes;
use super::table::Table;
use super::{Books, Membership};
use crate::call::{Limit, StoredKey};
use crate::node::NodeId;
use ratelimit_core::DEFAULT_MAX_IDENTITIES;
use ratelimit_core::records::{MAX_AHEAD_MS, WrongClock};
use std::collections::{BTreeMap, BTreeSet};

/// The rows that a sweep visits in one step.
pub(crate) const SWEEP_ROWS: usize = 10_000;
/// A row with more shares than this counts as several.
const ROW_SHARES: usize = 8;
/// The rows that a new key in a full table may visit. A table of the default size never denies a key while it has an
/// idle row.
const ROOM_ROWS: u64 = DEFAULT_MAX_IDENTITIES;
/// Shortest and longest time between two sweeps.
const MIN_INTERVAL_MS: u64 = 1_000;
const MAX_INTERVAL_MS: u64 = 60_000;

/// The schedule and progress of one table's sweeps.
#[derive(Debug, Default)]
pub(super) struct Sweeps {
    /// When the next sweep is due; 0 before the first call.
    next_ms: u64,
    /// The greatest time at which a sweep began. No decision is made at an earlier time.
    pub(super) began_ms: u64,
    /// A full table is not swept again for a new key before both times. They are the first end of a row, and one second
    /// after the last such sweep; 0 before it.
    pub(super) full_until_ms: u64,
    pause_until_ms: u64,
    /// How many rows the sweep in progress has yet to visit. It goes from the end to the start, and a removal moves
    /// rows only towards the start, so none is missed.
    rows_left: usize,
    /// Set if that sweep makes room, and a caller has confirmed its time. It then evicts keys from a wrong clock.
    evicts_at_ms: Option<u64>,
    /// The processes that may have a share of those rows.
    pub(super) owners_left: BTreeSet<NodeId>,
    /// Keys that were removed since `take_removed`, by the process that had a share.
    removed: BTreeMap<NodeId, Vec<StoredKey>>,
}

impl Table {
    pub(super) fn is_sweeping(&self) -> bool {
        self.sweeps.rows_left > 0 && !self.is_partial
    }

    /// Applies the rule for wrong clocks to the last sweep, whose time holds back all keys. Returns whether the leader's
    /// clock is behind.
    pub(super) fn forget_future_sweep(&mut self, now_ms: u64, caller_ms: u64) -> bool {
        let sweeps = &mut self.sweeps;
        let swept_ms = sweeps.began_ms.max(sweeps.next_ms.saturating_sub(MAX_INTERVAL_MS));
        let found = (swept_ms > now_ms + MAX_AHEAD_MS).then(|| WrongClock::of(swept_ms, now_ms, caller_ms));
        if found == Some(WrongClock::Clamped) {
            (sweeps.began_ms, sweeps.next_ms, sweeps.pause_until_ms) = (0, 0, 0);
        }
        found == Some(WrongClock::StoreBehind)
    }

    /// Starts a sweep if one is due, and runs its first slice.
    pub(super) fn sweep_if_due(&mut self, now_ms: u64, membership: &impl Membership) {
        if self.begin_if_due(now_ms) {
            self.sweep_slice(SWEEP_ROWS, membership);
        }
    }

    fn begin_if_due(&mut self, now_ms: u64) -> bool {
        if now_ms < self.sweeps.next_ms {
            return false;
        }
        if self.sweeps.next_ms > 0 {
            self.begin_sweep(now_ms);
        }
        let next = |interval| (now_ms / interval + 1) * interval;
        let longest = self.policies.records.period_ms().max(MIN_INTERVAL_MS);
        self.sweeps.next_ms = next(longest).min(next(longest.min(MAX_INTERVAL_MS)));
        true
    }

    /// Starts a sweep. One that is in progress continues with the later time, so that it always reaches the first row.
    fn begin_sweep(&mut self, now_ms: u64) {
        if self.is_partial {
            return;
        }
        self.sweeps.began_ms = self.sweeps.began_ms.max(now_ms);
        if self.sweeps.rows_left == 0 && !self.rows.is_empty() {
            self.sweeps.rows_left = self.rows.len();
            self.sweeps.owners_left.append(&mut self.owners);
        }
    }

    /// Continues the sweep in progress for about `most` rows. Returns for how many the visited ones count.
    fn sweep_slice(&mut self, most: usize, membership: &impl Membership) -> usize {
        if !self.is_sweeping() {
            return 0;
        }
        let began_ms = self.sweeps.began_ms;
        let times = SweepTimes { began_ms, spent_by_ms: began_ms.saturating_sub(membership.margin_ms()) };
        self.sweeps.rows_left = self.sweeps.rows_left.min(self.rows.len());
        let mut visited = 0;
        while self.sweeps.rows_left > 0 && visited < most {
            self.sweeps.rows_left -= 1;
            let index = self.sweeps.rows_left;
            let row = self.rows.at_mut(index);
            visited += row.shares.len().div_ceil(ROW_SHARES).max(1);
            let ends_at_ms = row.ends_at_ms(&self.policies);
            let mut evicts = |now_ms| self.policies.records.evicts(row.record(&self.policies), now_ms);
            if ends_at_ms > self.sweeps.began_ms && !self.sweeps.evicts_at_ms.is_some_and(&mut evicts) {
                // The next caller may confirm the time, so that the row can be evicted.
                let room_ms = if !self.has_own_time && evicts(self.sweeps.began_ms) { 0 } else { ends_at_ms };
                self.sweeps.full_until_ms = self.sweeps.full_until_ms.min(room_ms);
                row.drop_spent(&self.policies.rules, times, membership);
                self.owners.extend(row.shares.iter().map(|(id, _)| *id));
            } else if let Some((key, row)) = self.rows.remove_at(index) {
                row.shares.iter().for_each(|(id, _)| self.sweeps.removed.entry(*id).or_default().push(key.clone()));
            }
        }
        if self.sweeps.rows_left == 0 {
            self.sweeps.owners_left.clear();
            self.sweeps.evicts_at_ms = None;
        }
        if !self.is_full() {
            self.sweeps.full_until_ms = 0;
        }
        visited
    }

    /// Sweeps a full table for a new key, if a row may have ended; returns whether there is room now.
    pub(super) fn make_room(&mut self, now_ms: u64, caller_ms: Option<u64>, membership: &impl Membership) -> bool {
        if !self.is_partial && !self.is_sweeping() && now_ms >= self.room_at_ms() {
            self.begin_sweep(now_ms);
            self.sweeps.evicts_at_ms = caller_ms.filter(|ms| ms.abs_diff(now_ms) <= MAX_AHEAD_MS).map(|_| now_ms);
            (self.sweeps.pause_until_ms, self.sweeps.full_until_ms) = (now_ms + MIN_INTERVAL_MS, u64::MAX);
        }
        let rows_before = self.sweeps.rows_left;
        while self.is_full() && self.is_sweeping() && ((rows_before - self.sweeps.rows_left) as u64) < ROOM_ROWS {
            self.sweep_slice(SWEEP_ROWS, membership);
        }
        !self.is_full()
    }

    /// Returns the earliest time at which a new key in a full table can find room.
    pub(super) fn room_at_ms(&self) -> u64 {
        let Sweeps { rows_left, pause_until_ms, full_until_ms, .. } = self.sweeps;
        if rows_left > 0 || pause_until_ms == 0 { 0 } else { pause_until_ms.max(full_until_ms) }
    }
}

impl Books {
    /// Returns whether `sweep_all` has work left.
    pub(crate) fn is_sweeping(&self) -> bool {
        self.is_sweeping
    }

    /// Starts the sweeps that are due, also of idle limiters, and runs one slice. Returns the limiters that it swept.
    pub(crate) fn sweep_all(&mut self, now_ms: u64, membership: &impl Membership) -> Vec<Limit> {
        let (mut swept, mut rows) = (Vec::new(), SWEEP_ROWS);
        for table in self.tables.values_mut() {
            table.is_partial = self.is_partial;
            if !table.has_own_time {
                table.begin_if_due(now_ms);
            }
        }
        // The limiters take turns, so that a large one cannot starve the others.
        let (first, count) = (self.swept_last + 1, self.tables.len());
        for index in (first..first + count).map(|index| index % count) {
            if let Some((limit, table)) = self.tables.get_index_mut(index).filter(|(_, table)| table.is_sweeping())
                && rows > 0
            {
                rows = rows.saturating_sub(table.sweep_slice(rows, membership));
                swept.push(limit.clone());
                self.swept_last = index;
            }
        }
        self.is_sweeping = self.tables.values().any(Table::is_sweeping);
        swept
    }

    /// Returns the keys of a limiter that sweeps removed since the last call, by the process that had a share.
    pub(crate) fn take_removed(&mut self, limit: &Limit) -> BTreeMap<NodeId, Vec<StoredKey>> {
        self.tables.get_mut(limit).map(|table| std::mem::take(&mut table.sweeps.removed)).unwrap_or_default()
    }

    /// Runs a whole sweep of a limiter; returns how many keys it removed.
    #[cfg(test)]
    pub(crate) fn sweep(&mut self, limit: &Limit, now_ms: u64) -> usize {
        let Ok(table) = self.table(limit) else { return 0 };
        let before = table.len();
        table.begin_sweep(now_ms);
        table.sweep_slice(usize::MAX, &super::tests::Gone(Vec::new()));
        before - table.len()
    }
}
