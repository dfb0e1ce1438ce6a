//! Processes that hold and wait for the places of one key, their faults, and the invariants of each tick.

use super::store::{Delivery, Driven, Link, Outage, Remote};
use crate::random::Random;
use ratelimit_core::concurrency::{Acquired, Lease, Places, wide_policy};
use ratelimit_core::driver::{Backend, Call, CallError, Limit, OnFailure, Settings, Supervisor};
use ratelimit_core::{Config, DecidedBy, KeyRef, Limiter, ManualClock};
use std::cell::Cell;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

pub(super) const KEY: KeyRef<'static> = KeyRef::plain(b"ada");
pub(super) const LEASE_MS: u64 = 3_000;
const TICK_MS: u64 = 10;
const DEADLINE_MS: u64 = 200;
/// The time after an outage in which a probe becomes due and each lease is renewed.
const RECOVERY_MS: u64 = 1_500;

thread_local!(pub(super) static PROCESS_ID: Cell<u32> = const { Cell::new(1) });

struct Waiter {
    call: Driven<Result<Acquired, CallError>>,
    limit: u32,
    began_ms: u64,
    timeout_ms: u64,
    hold_ms: u64,
    /// From when it is certain to be in line. Before that, its first check may be in flight.
    waits_from_ms: u64,
    /// When it last had a reason to wait.
    excused_ms: u64,
}

pub(super) struct Process {
    pub(super) places: Arc<Places>,
    pub(super) link: Arc<Mutex<Link>>,
    /// Each lease with the end of its job.
    pub(super) holders: Vec<(Lease, u64)>,
    pub(super) background: Vec<Driven<()>>,
    pub(super) granted: u32,
    waiters: Vec<Waiter>,
    /// Each reply with the time of its arrival.
    replies: Vec<(Delivery, u64)>,
    last_reply_ms: u64,
    latency_ms: u64,
    stall_ends_ms: u64,
    outage_ends_ms: u64,
    /// When the first reply after an outage arrives, which closes the circuit breaker. `None` until a request is executed.
    probe_ends_ms: Option<u64>,
    /// When a fault may have let its leases expire.
    in_doubt: Range<u64>,
}

pub(super) struct World {
    pub(super) random: Random,
    pub(super) processes: Vec<Process>,
    pub(super) renews_alone: bool,
    /// Whether requests and replies overtake each other, as in a connection pool.
    pub(super) reorders: bool,
    is_in_memory: bool,
    on_failure: OnFailure,
    store: Arc<Limiter>,
    pub(super) clock: ManualClock,
    store_ms: u64,
    /// Until then the store may count grants that a fault has orphaned.
    pub(super) orphans_until_ms: u64,
}

impl World {
    pub(super) fn new(seed: u64, processes: usize, is_in_memory: bool) -> World {
        let (mut random, clock) = (Random(seed), ManualClock::default());
        let store = Arc::new(
            Limiter::from_config(Config::with_clock(&[wide_policy(LEASE_MS).unwrap()], clock.clone())).unwrap(),
        );
        let on_failure = random.pick(&[OnFailure::Local, OnFailure::Local, OnFailure::Allow, OnFailure::Deny]);
        let mut world = World {
            random,
            processes: Vec::new(),
            renews_alone: false,
            reorders: false,
            is_in_memory,
            on_failure,
            store,
            clock,
            store_ms: 1_000_000,
            orphans_until_ms: 0,
        };
        world.processes = (0..processes).map(|_| world.new_process(Link::default())).collect();
        world
    }

    pub(super) fn new_process(&mut self, link: Link) -> Process {
        let (store, link) = (Arc::clone(&self.store), Arc::new(Mutex::new(link)));
        let backend: Arc<dyn Backend> =
            if self.is_in_memory { store } else { Arc::new(Remote(store, Arc::clone(&link))) };
        let limit = Limit::new("jobs", self.store.policies(), &*backend, 0, self.clock.clone().into()).unwrap();
        let settings = Settings { deadline_ms: DEADLINE_MS, on_failure: self.on_failure, ..Settings::new(|_| {}) };
        let places = Places::new(&Arc::new(Supervisor::new(limit, backend, settings)), 1, || PROCESS_ID.get()).unwrap();
        places.seed_pauses(self.random.below(u64::MAX));
        let (holders, background, waiters, replies) = Default::default();
        Process {
            places,
            link,
            holders,
            background,
            granted: 0,
            waiters,
            replies,
            last_reply_ms: 0,
            latency_ms: 0,
            stall_ends_ms: 0,
            outage_ends_ms: 0,
            probe_ends_ms: Some(0),
            in_doubt: 0..0,
        }
    }

    pub(super) fn acquire(&mut self, index: usize, limit: u32, timeout_ms: u64, hold_ms: u64) {
        let (process, began_ms) = (&mut self.processes[index], self.clock.now_ms());
        if began_ms >= process.stall_ends_ms {
            let sent = process.link.lock().unwrap().sent;
            let call =
                process.places.with_limit(limit.into()).unwrap().acquire(KEY, Some(Duration::from_millis(timeout_ms)));
            let has_sent = process.link.lock().unwrap().sent > sent;
            process.waiters.push(Waiter {
                call: Driven::new(call),
                limit,
                began_ms,
                timeout_ms,
                hold_ms,
                waits_from_ms: began_ms + u64::from(has_sent) * (2 + u64::from(self.reorders)) * TICK_MS,
                excused_ms: began_ms,
            });
            self.run_waiter(index, self.processes[index].waiters.len() - 1);
        }
    }

    pub(super) fn cancel(&mut self, index: usize) {
        let waiters = &mut self.processes[index].waiters;
        if !waiters.is_empty() {
            waiters.remove(self.random.index(waiters.len()));
        }
    }

    pub(super) fn inject_fault(&mut self, index: usize) {
        let (now_ms, for_ms) = (self.clock.now_ms(), self.random.pick(&[100, 1_200, 4_000]));
        let (ends_ms, process) = (now_ms + for_ms, &mut self.processes[index]);
        let doubt = |process: &mut Process, from_ms: u64| {
            let known = if now_ms < process.in_doubt.end { process.in_doubt.start } else { u64::MAX };
            process.in_doubt = from_ms.min(known)..process.in_doubt.end.max(ends_ms + RECOVERY_MS);
        };
        // A lease has two thirds of its time left when its renewal is due.
        let expires_ms = now_ms + LEASE_MS * 2 / 3 - 100;
        let mut orphans_ms = ends_ms + RECOVERY_MS;
        match self.random.below(6) {
            // A crash: the old link is never read again, so the releases of its leases are lost.
            0 => (self.processes[index], orphans_ms) = (self.new_process(Link::default()), now_ms),
            1 => {
                process.stall_ends_ms = ends_ms;
                doubt(process, expires_ms);
            }
            2 => {
                self.store_ms = self.random.pick(&[self.store_ms + for_ms, self.store_ms - for_ms]);
                self.processes.iter_mut().for_each(|process| doubt(process, now_ms));
                orphans_ms = orphans_ms.max(self.orphans_until_ms + for_ms);
            }
            _ => {
                process.link.lock().unwrap().outage =
                    Some(self.random.pick(&[Outage::Errors, Outage::ChecksFail, Outage::Timeouts]));
                process.outage_ends_ms = ends_ms;
                doubt(process, expires_ms);
            }
        }
        self.orphans_until_ms = self.orphans_until_ms.max(orphans_ms + LEASE_MS);
    }

    /// Makes every reply to a process miss its deadline.
    pub(super) fn slow_down(&mut self, index: usize) {
        let process = &mut self.processes[index];
        (process.latency_ms, process.in_doubt) = (DEADLINE_MS * 3 / 2, u64::MAX..u64::MAX);
    }

    pub(super) fn used(&self) -> usize {
        if self.is_in_memory {
            return self.processes[0].places.in_flight(KEY).wait() as usize;
        }
        self.store.usage_at(KEY, self.store_ms).unwrap()[0].used as usize
    }

    /// Counts the leases that the store must know.
    fn certain(&self) -> usize {
        let now_ms = self.clock.now_ms();
        let count = |process: &Process| {
            let has_recovered = now_ms >= process.in_doubt.end;
            process
                .holders
                .iter()
                .filter(|(lease, _)| has_recovered || (now_ms < process.in_doubt.start && !lease.decision().degraded))
                .count()
        };
        self.processes.iter().map(count).sum()
    }

    /// Counts the leases that the store granted later under a higher limit, but that arrived first.
    fn granted_after(&self, lease: &Lease) -> usize {
        let own = lease.decision();
        let others = self.processes.iter().flat_map(|process| &process.holders).map(|(other, _)| other.decision());
        others.filter(|other| other.at_ms >= own.at_ms && other.limit > own.limit).count()
    }

    pub(super) fn run_for(&mut self, ms: u64) {
        (0..ms / TICK_MS).for_each(|_| self.tick());
    }

    pub(super) fn tick(&mut self) {
        self.clock.advance(TICK_MS).unwrap();
        self.store_ms += TICK_MS;
        let (now_ms, count) = (self.clock.now_ms(), self.processes.len());
        let first = self.random.index(count);
        (0..count).for_each(|offset| self.run_process((first + offset) % count));

        let (used, is_calm) = (self.used(), now_ms > self.orphans_until_ms);
        let explained = |it: &Process| {
            // A grant stays in the line until the first waiter has its reply and is polled.
            let in_line = if now_ms <= it.last_reply_ms { it.waiters.len().saturating_sub(1) } else { 0 };
            it.holders.len() + in_line + it.replies.len() + it.link.lock().unwrap().requests.len()
        };
        assert!(used >= self.certain(), "a live lease is not counted at {now_ms}");
        assert!(!is_calm || used <= self.processes.iter().map(explained).sum(), "a place is lost at {now_ms}");
        let max_pause_ms = if self.is_in_memory { TICK_MS } else { 500 + 6 * TICK_MS };
        for process in &mut self.processes {
            let (mut limits, is_healthy) = (Vec::new(), now_ms >= process.in_doubt.end);
            for waiter in &mut process.waiters {
                if !is_healthy || used >= waiter.limit as usize || limits.contains(&waiter.limit) {
                    waiter.excused_ms = now_ms;
                }
                limits.push(waiter.limit);
                assert!(now_ms - waiter.excused_ms <= max_pause_ms, "a waiter is left beside a free place at {now_ms}");
                let ends_ms = process.stall_ends_ms.max(waiter.began_ms + waiter.timeout_ms);
                assert!(now_ms <= ends_ms + DEADLINE_MS, "a waiter outlasts its timeout at {now_ms}");
            }
        }
    }

    fn run_process(&mut self, index: usize) {
        let (process, now_ms) = (&mut self.processes[index], self.clock.now_ms());
        process.replies.extract_if(.., |(_, at_ms)| *at_ms <= now_ms).for_each(|(deliver, _)| deliver());
        let mut link = process.link.lock().unwrap();
        link.outage = link.outage.filter(|_| now_ms < process.outage_ends_ms);
        if link.outage.is_some() {
            process.probe_ends_ms = None;
        } else if !link.requests.is_empty() {
            process.probe_ends_ms.get_or_insert(now_ms + (1 + u64::from(self.reorders)) * TICK_MS);
        }
        if link.outage != Some(Outage::Timeouts) {
            while !link.requests.is_empty() {
                let mut jitter = |bound| if self.reorders { self.random.index(bound) } else { 0 };
                let (next, ticks) = (jitter(link.requests.len()), 1 + jitter(2) as u64);
                let arrives_ms = now_ms + process.latency_ms.max(ticks * TICK_MS);
                process.replies.push((link.requests.remove(next)(self.store_ms), arrives_ms));
                process.last_reply_ms = process.last_reply_ms.max(arrives_ms);
            }
        }
        process.background.extend(link.spawned.drain(..).map(|task| Driven::new(Call::of_task(task))));
        drop(link);
        if now_ms < process.stall_ends_ms {
            return;
        }
        for (mut lease, _) in process.holders.extract_if(.., |(_, ends_ms)| *ends_ms <= now_ms) {
            if self.random.one_in(2) {
                process.background.push(Driven::new(lease.release()));
            }
        }
        process.background.retain_mut(|task| task.run(now_ms).is_none());
        let mut position = 0;
        while position < self.processes[index].waiters.len() {
            position += usize::from(!self.run_waiter(index, position));
        }
    }

    /// Returns whether the call has ended.
    fn run_waiter(&mut self, index: usize, position: usize) -> bool {
        let now_ms = self.clock.now_ms();
        let Some(result) = self.processes[index].waiters[position].call.run(now_ms) else { return false };
        let later = result.iter().flatten().map(|lease| self.granted_after(lease)).sum();
        let (certain, process) = (self.certain().saturating_sub(later), &mut self.processes[index]);
        let Waiter { limit, began_ms, timeout_ms, hold_ms, .. } = process.waiters.remove(position);
        let ahead = process.waiters[..position].iter().find(|other| other.limit == limit);
        let (has_room, is_healthy) = (process.holders.len() < limit as usize, began_ms >= process.in_doubt.end);
        let lease = match result.unwrap() {
            Ok(lease) => lease,
            Err(denial) => {
                assert!(now_ms >= began_ms + timeout_ms, "a waiter gives up early at {now_ms}");
                assert_eq!((denial.retry_after_ms, denial.timed_out), (Some(1_000), timeout_ms > 0));
                let is_local = self.is_in_memory || denial.decided_by == DecidedBy::Local;
                assert!(!(is_local && has_room && ahead.is_none()), "a local denial beside a free place at {now_ms}");
                return true;
            }
        };
        let is_within_limit = match lease.decision().decided_by {
            // A stalled process reads its reply after others have taken places.
            DecidedBy::Store => certain < limit as usize || now_ms == process.stall_ends_ms,
            DecidedBy::Local => has_room && self.on_failure != OnFailure::Deny,
            DecidedBy::Nobody => self.on_failure == OnFailure::Allow,
        };
        assert!(is_within_limit, "more than the limit at {now_ms}: {lease:?}");
        let may_exceed = self.renews_alone || lease.decision().decided_by == DecidedBy::Nobody;
        assert!(has_room || may_exceed, "one process exceeds the limit at {now_ms}");
        // Only a call probes this kind of store, so an idle process keeps its circuit breaker open.
        let has_request = !process.link.lock().unwrap().requests.is_empty();
        let is_probing = process.probe_ends_ms.map_or(has_request, |ends_ms| now_ms < ends_ms);
        assert!(
            !(is_healthy && lease.decision().degraded) || is_probing,
            "degraded beside a healthy store at {now_ms}"
        );
        if is_probing && lease.decision().degraded {
            // The store counts this lease from its first renewal.
            process.in_doubt.end =
                process.in_doubt.end.max(now_ms + LEASE_MS / 20 + (2 + u64::from(self.reorders)) * TICK_MS);
        }
        // A call with a timeout of 0 never joins the line, so it can use a place that the store had to spare.
        let has_turn = timeout_ms > 0 || self.is_in_memory;
        let is_overtaken = |other: &Waiter| other.limit == limit && other.waits_from_ms <= now_ms;
        let overtakes = has_turn && !lease.decision().degraded && process.waiters[..position].iter().any(is_overtaken);
        assert!(!(now_ms >= process.in_doubt.end && overtakes), "a waiter is overtaken at {now_ms}");
        process.background.extend(if self.renews_alone { lease.renew_alone() } else { lease.renew() }.map(Driven::new));
        process.holders.push((lease, now_ms + hold_ms));
        process.granted += 1;
        true
    }
}
