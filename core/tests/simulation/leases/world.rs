//! Processes that hold, wait for and reserve the places of one key, in ticks of virtual time.

use super::process::Process;
use super::rules::calls::{CallKind, Caller};
use super::rules::reservations::Reservations;
use super::store::Store;
use super::task::Driven;
use super::trace::trace;
use crate::random::Random;
use ratelimit_core::driver::OnFailure;
use ratelimit_core::{KeyRef, ManualClock};
use std::time::Duration;

pub(super) const KEY: KeyRef<'static> = KeyRef::plain(b"ada");
pub(super) const LEASE_MS: u64 = 3_000;
pub(super) const TICK_MS: u64 = 10;
pub(super) const DEADLINE_MS: u64 = 200;

/// How one process uses the store.
#[derive(Clone, Copy, Debug)]
pub(super) struct StoreKind {
    pub(super) has_ids: bool,
    /// Such a store has timers, which probe it and resend releases.
    pub(super) has_connections: bool,
    /// Whether it is the real swap store, over a simulated `load` and `swap`.
    pub(super) is_swap: bool,
}

/// Redis through a client of the user's.
pub(super) const CLIENT: StoreKind = StoreKind { has_ids: true, has_connections: false, is_swap: false };
/// Redis or PostgreSQL.
pub(super) const SERVER: StoreKind = StoreKind { has_connections: true, ..CLIENT };
/// Durable Objects.
pub(super) const ANONYMOUS: StoreKind = StoreKind { has_ids: false, ..CLIENT };
/// The user's own database.
pub(super) const SWAP: StoreKind = StoreKind { is_swap: true, ..CLIENT };

#[derive(Clone, Copy, Debug)]
pub(super) struct Setup {
    pub(super) lease_ms: u64,
    pub(super) on_failure: OnFailure,
    /// Whether each lease has its own renewer, as in an edge worker.
    pub(super) renews_alone: bool,
    /// Whether requests and replies overtake each other, as in a connection pool.
    pub(super) reorders: bool,
    /// Whether the network repeats commands that have an ID, as a client does after it has reconnected.
    pub(super) duplicates: bool,
}

pub(super) const PLAIN: Setup =
    Setup { lease_ms: LEASE_MS, on_failure: OnFailure::Local, renews_alone: false, reorders: false, duplicates: false };

pub(super) struct World {
    pub(super) setup: Setup,
    pub(super) random: Random,
    pub(super) clock: ManualClock,
    pub(super) store: Store,
    pub(super) processes: Vec<Process>,
    pub(super) reservations: Reservations,
    /// Until then the store may count grants without an ID that a fault has orphaned.
    pub(super) orphans_until_ms: u64,
    /// When the store last lost its data, or its clock jumped.
    pub(super) tombstones_lost_ms: Option<u64>,
    /// Set by a test that drives calls itself, whose grants the rules cannot explain.
    pub(super) has_unknown_calls: bool,
}

impl World {
    /// Creates a process for each kind of store. Without any, it creates one whose limit is in memory.
    pub(super) fn new(mut random: Random, setup: Setup, kinds: &[StoreKind]) -> World {
        let clock = ManualClock::default();
        let mut new_process = |index, kind| Process::new(index, kind, setup, &clock, random.below(u64::MAX));
        let processes = match kinds {
            [] => vec![new_process(0, None)],
            kinds => kinds.iter().enumerate().map(|(index, kind)| new_process(index, Some(*kind))).collect(),
        };
        World {
            setup,
            random,
            clock,
            store: Store::new(setup.lease_ms),
            processes,
            reservations: Reservations::default(),
            orphans_until_ms: 0,
            tombstones_lost_ms: None,
            has_unknown_calls: false,
        }
    }

    pub(super) fn plain(kinds: &[StoreKind]) -> World {
        World::new(Random(0), PLAIN, kinds)
    }

    pub(super) fn is_in_memory(&self) -> bool {
        self.processes[0].kind.is_none()
    }

    pub(super) fn used(&self) -> usize {
        if self.is_in_memory() { self.processes[0].places.in_flight(KEY).wait() as usize } else { self.store.used() }
    }

    /// Returns how many requests the first process has sent.
    pub(super) fn sent(&self) -> usize {
        self.processes[0].link().sent
    }

    pub(super) fn acquire(&mut self, index: usize, limit: u32, timeout_ms: u64, hold_ms: u64) {
        let kind = if timeout_ms == 0 { CallKind::Try } else { CallKind::Wait { timeout_ms } };
        self.start_call(index, limit, kind, hold_ms);
    }

    pub(super) fn start_call(&mut self, index: usize, limit: u32, kind: CallKind, hold_ms: u64) {
        let (process, now_ms) = (&mut self.processes[index], self.clock.now_ms());
        if now_ms < process.trouble.stall_ends_ms {
            return;
        }
        process.take_events(now_ms);
        trace(now_ms, index, || format!("calls {kind:?} under {limit}"));
        let places = process.places.with_limit(limit.into()).unwrap();
        let call = match kind {
            CallKind::Request => places.acquire_for_request(KEY),
            _ => places.acquire(KEY, Some(Duration::from_millis(kind.timeout_ms()))),
        };
        process.callers.push(Caller::new(call, limit, kind, hold_ms, now_ms));
        self.run_caller(index, self.processes[index].callers.len() - 1);
    }

    pub(super) fn cancel(&mut self, index: usize) {
        let callers = &mut self.processes[index].callers;
        if !callers.is_empty() {
            let position = self.random.index(callers.len());
            trace(self.clock.now_ms(), index, || format!("cancels call {position}"));
            callers.remove(position);
            self.processes[index].take_events(self.clock.now_ms());
        }
    }

    pub(super) fn run_for(&mut self, ms: u64) {
        (0..ms / TICK_MS).for_each(|_| self.tick());
    }

    pub(super) fn tick(&mut self) {
        self.clock.advance(TICK_MS).unwrap();
        self.store.now_ms += TICK_MS;
        let count = self.processes.len();
        let first = self.random.index(count);
        (0..count).for_each(|offset| self.run_process((first + offset) % count));
        self.check_rules();
    }

    fn run_process(&mut self, index: usize) {
        let (process, now_ms) = (&mut self.processes[index], self.clock.now_ms());
        process.network.tick(&mut process.link.lock().unwrap(), &mut self.store, self.setup, &mut self.random, now_ms);
        if process.has_connections()
            && process.trouble.closed_ms.is_none()
            && process.network.health.skipped(DEADLINE_MS, now_ms).is_none()
        {
            process.trouble.close_breaker(now_ms);
        }
        if now_ms < process.trouble.stall_ends_ms {
            return;
        }
        for (mut lease, _) in process.holders.extract_if(.., |(_, ends_ms)| *ends_ms <= now_ms) {
            trace(now_ms, index, || "ends a job".into());
            if self.random.one_in(2) {
                process.releases.push((Driven::new(lease.release()), now_ms));
            }
        }
        process.run_background(now_ms);
        if !process.reservation_calls.is_empty() {
            self.run_reservation_calls(index);
        }
        let mut position = 0;
        while position < self.processes[index].callers.len() {
            let is_due = self.processes[index].callers[position].call.is_due(now_ms);
            let has_ended = is_due && self.run_caller(index, position);
            position += usize::from(!has_ended);
        }
    }

    /// Returns whether the call has ended.
    fn run_caller(&mut self, index: usize, position: usize) -> bool {
        let (process, now_ms) = (&mut self.processes[index], self.clock.now_ms());
        let result = process.callers[position].call.run(now_ms);
        let events = process.take_events(now_ms);
        self.check_poll(index, position, &events, result.is_some());
        let Some(result) = result else { return false };
        let acquired = result.unwrap();
        trace(now_ms, index, || format!("call {position} ends: {acquired:?}"));
        self.check_result(index, position, &acquired);

        let process = &mut self.processes[index];
        let caller = process.callers.remove(position);
        if let Ok(lease) = acquired {
            // The jobs of the second process take turns on two event loops, and those of the third on three.
            let loop_id = u64::from(process.granted) % (index as u64 + 1);
            let renewer =
                if self.setup.renews_alone { lease.renew_alone() } else { lease.renew_on(loop_id, usize::MAX) };
            process.background.extend(renewer.map(|call| (Driven::new(call), u64::MAX)));
            process.holders.push((lease, now_ms + caller.hold_ms));
            process.granted += 1;
        }
        true
    }
}
