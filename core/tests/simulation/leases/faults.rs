//! The faults of a run, and the times in which they excuse a process from a rule.

use super::link::{Event, Outage};
use super::process::Process;
use super::trace::trace;
use super::world::{DEADLINE_MS, TICK_MS, World};
use std::collections::BTreeMap;
use std::ops::Range;

/// The time after a fault in which a probe becomes due and each lease is renewed.
pub(super) const RECOVERY_MS: u64 = 1_500;
const OUTAGES: [Outage; 8] = [
    Outage::Errors,
    Outage::ChecksFail,
    Outage::Timeouts,
    Outage::Lossy,
    Outage::Lossy,
    Outage::Late,
    Outage::Slow,
    Outage::Busy,
];

/// What the faults of one process explain.
#[derive(Default)]
pub(super) struct Trouble {
    pub(super) stall_ends_ms: u64,
    /// When a fault may have let its leases expire.
    pub(super) in_doubt: Range<u64>,
    /// When its last stall or outage ends, with the responses that it has delayed. 0 if it has had none.
    pub(super) ends_ms: u64,
    /// When its circuit breaker was first known to be closed after that.
    pub(super) closed_ms: Option<u64>,
    /// When a caller first read the reply to an attempt after that.
    pub(super) attempted_ms: Option<u64>,
    /// The outages in which the store was more than busy or slow.
    failures: Vec<Range<u64>>,
    /// For each limit, when the last attempt was sent whose reply a waiting call has read.
    pub(super) answered_ms: BTreeMap<u32, u64>,
}

impl Trouble {
    pub(super) fn observe(&mut self, event: &Event, now_ms: u64) {
        if matches!(event, Event::Read(_, Ok(_))) {
            self.close_breaker(now_ms);
        }
    }

    pub(super) fn close_breaker(&mut self, now_ms: u64) {
        if now_ms > self.ends_ms {
            self.closed_ms.get_or_insert(now_ms);
        }
    }

    /// Returns the earliest time since which the waiters under a limit can have seen nothing but failures.
    pub(super) fn failing_since_ms(&self, limit: u32) -> Option<u64> {
        let answered_ms = self.answered_ms.get(&limit).copied().unwrap_or(0);
        self.failures.iter().find(|failure| failure.end >= answered_ms).map(|failure| failure.start)
    }

    /// Returns whether the circuit breaker can have been open at any time since then.
    pub(super) fn has_failed_since(&self, since_ms: u64) -> bool {
        self.failures.last().is_some_and(|failure| failure.end >= since_ms)
    }

    fn last_until(&mut self, ends_ms: u64) {
        self.ends_ms = self.ends_ms.max(ends_ms);
        self.closed_ms = None;
        self.attempted_ms = None;
    }

    fn doubt(&mut self, now_ms: u64, from_ms: u64, ends_ms: u64) {
        let known_ms = if now_ms < self.in_doubt.end { self.in_doubt.start } else { u64::MAX };
        self.in_doubt = from_ms.min(known_ms)..self.in_doubt.end.max(ends_ms + RECOVERY_MS);
    }
}

impl World {
    pub(super) fn inject_fault(&mut self, index: usize) {
        let for_ms = self.random.pick(&[100, 1_200, 4_000]);
        match self.random.below(10) {
            0 => self.crash(index),
            1 => self.stall(index, for_ms),
            2 => self.step_store_clock(index, for_ms),
            3 => self.wipe_store(index),
            _ => {
                let outage = self.random.pick(&OUTAGES);
                self.start_outage(index, outage, for_ms);
            }
        }
    }

    /// Starts an outage. One that has not ended yet changes its kind.
    pub(super) fn start_outage(&mut self, index: usize, outage: Outage, for_ms: u64) {
        let (now_ms, process) = (self.clock.now_ms(), &mut self.processes[index]);
        let ends_ms = process.network.outage_ends_ms.max(now_ms + for_ms);
        trace(now_ms, index, || format!("{outage:?} until {ends_ms}"));
        process.link().outage = Some(outage);
        process.network.outage_ends_ms = ends_ms;
        let answered_ms = ends_ms + 2 * TICK_MS + process.queueing_ms();
        process.trouble.last_until(answered_ms);
        // A call that has to wait for a slow round misses its deadline.
        if outage != Outage::Busy && (outage != Outage::Slow || process.is_swap()) {
            // A failure counts from the sending of its request.
            process.trouble.failures.push(now_ms.saturating_sub(DEADLINE_MS)..answered_ms);
        }
        self.disturb(index, ends_ms);
    }

    pub(super) fn stall(&mut self, index: usize, for_ms: u64) {
        let (ends_ms, trouble) = (self.clock.now_ms() + for_ms, &mut self.processes[index].trouble);
        trace(self.clock.now_ms(), index, || format!("stalls until {ends_ms}"));
        trouble.stall_ends_ms = ends_ms;
        trouble.last_until(ends_ms);
        self.disturb(index, ends_ms);
    }

    /// The old link is never read again, so the releases of its leases are lost.
    fn crash(&mut self, index: usize) {
        let (kind, seed) = (self.processes[index].kind, self.random.below(u64::MAX));
        self.processes[index] = Process::new(index, kind, self.setup, &self.clock, seed);
        self.allow_orphans(index, self.clock.now_ms());
    }

    fn step_store_clock(&mut self, index: usize, by_ms: u64) {
        let now_ms = self.clock.now_ms();
        self.store.now_ms = self.random.pick(&[self.store.now_ms + by_ms, self.store.now_ms - by_ms]);
        trace(now_ms, index, || format!("the store's clock jumps to {}", self.store.now_ms));
        self.tombstones_lost_ms = Some(now_ms);
        for process in &mut self.processes {
            process.trouble.doubt(now_ms, now_ms, now_ms + by_ms);
        }
        // Grants are now younger or older by that much, and those that had expired can be back.
        self.orphans_until_ms = self.orphans_until_ms.max(now_ms + RECOVERY_MS) + by_ms + self.setup.lease_ms;
    }

    /// The store restarts without its data.
    pub(super) fn wipe_store(&mut self, index: usize) {
        let now_ms = self.clock.now_ms();
        trace(now_ms, index, || "the store loses its data".into());
        self.store.wipe();
        self.tombstones_lost_ms = Some(now_ms);
        for process in &mut self.processes {
            process.trouble.doubt(now_ms, now_ms, now_ms);
        }
    }

    fn disturb(&mut self, index: usize, ends_ms: u64) {
        let now_ms = self.clock.now_ms();
        // A lease has two thirds of its time left when its renewal is due.
        self.processes[index].trouble.doubt(now_ms, now_ms + self.setup.lease_ms * 2 / 3 - 100, ends_ms);
        self.allow_orphans(index, ends_ms + RECOVERY_MS);
    }

    /// Lets the store count anonymous grants of a process until those from `last_ms` have expired.
    fn allow_orphans(&mut self, index: usize, last_ms: u64) {
        if !self.processes[index].has_ids() {
            self.orphans_until_ms = self.orphans_until_ms.max(last_ms + self.setup.lease_ms);
        }
    }
}
