//! Incremental removal of keys whose limit has fully recovered.
//!
//! A sweep has a number, a time and the next slot to test. Each call tests a few slots. Operations whose result depends
//! on the sweep finish it in batches, and release the lock between them.

use super::layout::KEY;
use super::table::{Record, Table};
use super::tree;
use ratelimit_core::Records;
use ratelimit_core::records::MAX_AHEAD_MS;
use ratelimit_shared::StoredKey;

pub(crate) const MIN_INTERVAL_MS: u64 = 1_000;
const MAX_INTERVAL_MS: u64 = 60_000;
/// Slots that a call tests while a sweep is unfinished, and those of a call that has to finish it.
pub(crate) const FEW: u32 = 8;
pub(crate) const MANY: u32 = 4_096;

/// Returns the next time at which a sweep falls due, for keys that can be in use for `period_ms` after a call.
pub(crate) fn next_sweep_after(now_ms: u64, period_ms: u64) -> u64 {
    let next = |interval| (now_ms / interval + 1) * interval;
    next(period_ms.max(MIN_INTERVAL_MS)).min(next(period_ms.clamp(MIN_INTERVAL_MS, MAX_INTERVAL_MS)))
}

impl Table<'_> {
    /// Begins a sweep if one is due.
    pub(crate) fn begin_sweep_if_due(&mut self, now_ms: u64, period_ms: u64) {
        if now_ms >= self.state.next_sweep {
            if self.state.next_sweep > 0 {
                self.begin_sweep(now_ms);
            }
            self.state.next_sweep = next_sweep_after(now_ms, period_ms);
        }
    }

    pub(crate) fn begin_sweep(&mut self, now_ms: u64) {
        self.state.sweep_time = self.state.sweep_time.max(now_ms);
        self.state.sweep = self.state.sweep.wrapping_add(1);
        (self.state.hand, self.state.removed, self.state.first_end) = (1, 0, u64::MAX);
    }

    pub(crate) fn is_sweeping(&self) -> bool {
        self.state.hand != 0
    }

    /// Returns whether the current sweep removes this key.
    fn has_expired(&self, at: usize) -> bool {
        let slot = &self.slots[at];
        slot.content == KEY && slot.sweep != self.state.sweep && slot.ends_at <= self.state.sweep_time
    }

    /// Returns the slot of a key, if it has one. A key that the current sweep has not reached yet is removed first.
    pub(crate) fn find_current(&mut self, key: &StoredKey) -> Option<Option<usize>> {
        let at = self.find(key)?;
        if at == 0 || !self.has_expired(at) {
            return Some(Some(at).filter(|at| *at != 0));
        }
        self.remove(at)?;
        Some(None)
    }

    /// Tests this many slots, if a sweep is unfinished.
    pub(crate) fn sweep_slice(&mut self, slots: u32) -> Option<()> {
        if !self.is_sweeping() {
            return Some(());
        }
        let end = self.state.hand.saturating_add(slots).min(self.state.used);
        while self.state.hand < end {
            let at = self.state.hand as usize;
            if self.slots.get(at)?.content == KEY {
                if self.has_expired(at) {
                    self.remove(at)?;
                    self.state.removed += 1;
                } else {
                    self.state.first_end = self.state.first_end.min(self.slots[at].ends_at);
                }
            }
            self.state.hand += 1;
        }
        if self.state.hand >= self.state.used {
            self.state.hand = 0;
            if std::mem::take(&mut self.state.for_room) != 0 {
                self.state.full_until = if self.is_full() { self.state.first_end } else { 0 };
            }
        }
        Some(())
    }

    /// Advances a sweep to make space for a key. Returns false if it is too early for another sweep.
    pub(crate) fn sweep_for_room(&mut self, now_ms: u64) -> Option<bool> {
        if self.is_sweeping() {
            return self.sweep_slice(MANY).map(|()| true);
        }
        if now_ms < self.full_until() {
            return Some(false);
        }
        self.begin_sweep(now_ms);
        (self.state.for_room, self.state.full_pause_until) = (1, now_ms + MIN_INTERVAL_MS);
        Some(true)
    }

    /// Returns the earliest time at which a new key in a full table starts a sweep; 0 if any call does.
    pub(crate) fn full_until(&self) -> u64 {
        match self.state.full_pause_until {
            0 => 0,
            pause => pause.max(self.state.full_until),
        }
    }

    /// Notes that a key may expire earlier than the last sweep saw.
    pub(crate) fn invalidate_first_end(&mut self) {
        (self.state.full_until, self.state.first_end) = (0, 0);
    }

    /// Keeps a sweep at a wrong time from holding back all keys.
    #[inline]
    pub(crate) fn forget_future_sweep(&mut self, now_ms: u64) {
        if self.state.sweep_time > now_ms + MAX_AHEAD_MS {
            self.reset_sweep_times();
        }
    }

    /// Removes the keys that [`Records::evicts`]. It reads all keys, but only once after a wrong clock.
    #[cold]
    pub(crate) fn evict_future_keys(&mut self, records: &Records, now_ms: u64) -> Option<()> {
        if records.evicts_after_ms(now_ms).is_none_or(|ms| self.state.latest_ms <= ms) {
            return Some(());
        }
        let mut record = Record::new();
        for at in 1..self.state.used as usize {
            if self.slots.get(at)?.content == KEY {
                self.read(at, &mut record)?;
                if records.evicts(tree::split(&record)?.1, now_ms) {
                    self.remove(at)?;
                }
            }
        }
        self.state.latest_ms = now_ms;
        Some(())
    }

    /// Resets the sweep schedule.
    pub(crate) fn reset_sweep_times(&mut self) {
        let state = &mut *self.state;
        (state.next_sweep, state.sweep_time, state.full_until, state.full_pause_until) = (0, 0, 0, 0);
        (state.hand, state.for_room) = (0, 0);
    }
}
