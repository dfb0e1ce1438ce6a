//! What a process has done with each lease ID, and the rule for the times of its renewals.

use crate::leases::link::{Command, Event, Purpose};
use crate::leases::store::Grant;
use crate::leases::world::{TICK_MS, World};
use ratelimit_core::driver::{Failure, LeaseId, Reply};

#[derive(Default)]
pub(in crate::leases) struct Ids {
    /// By the number of the first request with the ID.
    traces: Vec<Option<Trace>>,
    /// For each renewal of this tick, the granted put before it and when that grant was read.
    renewals: Vec<(Command, u64)>,
}

#[derive(Clone, Copy)]
pub(super) struct Trace {
    id: LeaseId,
    pub(super) origin: Origin,
    /// When its last put was sent.
    pub(super) put_ms: u64,
    /// When a lease or a call last had a use for its grant.
    pub(super) needed_ms: u64,
    /// When the process read the error of its attempt.
    pub(super) failed_ms: Option<u64>,
    pub(super) is_released: bool,
    /// When its release last ended at the deadline after a lost swap.
    pub(super) release_contended_ms: Option<u64>,
    /// The number of a renewal that ended at its deadline after a lost swap. Its late grant does not count.
    contended: Option<usize>,
    /// Its last put if that was granted, and when the process read the grant.
    pub(super) granted: Option<(Command, u64)>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Origin {
    /// An attempt that has not become a lease.
    Attempt,
    Lease,
    /// A degraded lease, which the store first saw in a renewal.
    Fallback,
}

impl Ids {
    pub(in crate::leases) fn observe(&mut self, event: &Event, now_ms: u64) {
        let (Event::Sent(command) | Event::Read(command, _)) = event;
        let Some(id) = command.id().filter(|_| command.purpose != Purpose::Reservation) else { return };
        let origin = if command.purpose == Purpose::Attempt { Origin::Attempt } else { Origin::Fallback };
        let is_new = command.number == command.first_number;
        let new = Trace {
            id,
            origin,
            put_ms: 0,
            needed_ms: now_ms,
            failed_ms: None,
            is_released: false,
            release_contended_ms: None,
            contended: None,
            granted: None,
        };
        self.traces.resize(self.traces.len().max(command.number + 1), None);
        let trace = self.traces[command.first_number].get_or_insert(new);
        match (event, command.purpose) {
            (Event::Sent(_), Purpose::Attempt) => {
                assert!(is_new, "an attempt reuses an ID at {now_ms}");
                trace.put_ms = now_ms;
            }
            (Event::Sent(_), Purpose::Renewal) => {
                assert!(!trace.is_released, "a released lease is renewed at {now_ms}");
                self.renewals.extend(trace.granted.take());
                trace.needed_ms = now_ms;
                trace.put_ms = now_ms;
            }
            (Event::Sent(_), _) => {
                assert!(!is_new, "an ID is released although its put was never sent, at {now_ms}");
                trace.is_released = true;
            }
            (Event::Read(_, Err(Failure::Contended(_))), Purpose::Renewal) => trace.contended = Some(command.number),
            (Event::Read(_, Err(Failure::Contended(_))), Purpose::Release) => trace.release_contended_ms = Some(now_ms),
            (Event::Read(_, Err(Failure::Error(_))), Purpose::Attempt) => trace.failed_ms = Some(now_ms),
            (Event::Read(..), _) if trace.contended == Some(command.number) => {}
            (Event::Read(_, Ok(Reply::Decision(decision))), _) if decision.is_allowed() => {
                trace.granted = Some((*command, now_ms));
            }
            (Event::Read(..), _) => {}
        }
    }

    /// Returns the trace of the ID that an attempt has introduced.
    pub(super) fn of_attempt(&mut self, number: usize) -> &mut Trace {
        self.traces[number].as_mut().unwrap()
    }

    /// Returns the trace of a grant's ID, if that belongs to this process.
    pub(super) fn of_grant(&mut self, grant: &Grant) -> Option<&mut Trace> {
        self.traces.get_mut(grant.first_number)?.as_mut().filter(|trace| trace.id == grant.id)
    }
}

impl World {
    /// A slow reply must not delay the next renewal, because the grant may be as old as its request.
    pub(super) fn check_renewal_times(&mut self) {
        let now_ms = self.clock.now_ms();
        for process in &mut self.processes {
            for (granted, read_ms) in process.ids.renewals.drain(..) {
                let due_ms = granted.sent_ms + self.setup.lease_ms / 3;
                let is_excused =
                    process.trouble.stall_ends_ms >= due_ms || process.trouble.has_failed_since(granted.sent_ms);
                assert!(is_excused || now_ms <= due_ms.max(read_ms) + TICK_MS, "a renewal is late at {now_ms}");
                assert!(is_excused || now_ms >= due_ms, "a renewal is early at {now_ms}");
            }
        }
    }
}
