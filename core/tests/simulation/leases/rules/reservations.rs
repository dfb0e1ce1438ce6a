//! Calls of `reserve` and `release_reservation`, and their rules. `counts.rs` checks that the store counts them.

use crate::leases::link::{Event, Purpose};
use crate::leases::process::Process;
use crate::leases::task::Driven;
use crate::leases::world::{DEADLINE_MS, KEY, World};
use ratelimit_core::driver::{CallError, Failure, LeaseAction, LeaseId, OnFailure, Query, Reply};
use ratelimit_core::{DecidedBy, Decision};
use std::collections::BTreeMap;
use std::mem;

/// The reservations of all processes, by the user's name for them.
#[derive(Default)]
pub(in crate::leases) struct Reservations {
    ids: BTreeMap<u8, LeaseId>,
    /// The model of a limit in memory: when each expires.
    expires_ms: BTreeMap<u8, u64>,
}

impl Reservations {
    pub(super) fn in_memory(&self, now_ms: u64) -> usize {
        self.expires_ms.values().filter(|expires_ms| now_ms < **expires_ms).count()
    }
}

enum Outcome {
    Reserved(Decision),
    Released { is_confirmed: bool },
}

pub(in crate::leases) struct ReservationCall {
    call: Driven<Result<Outcome, CallError>>,
    name: u8,
    /// `None` for a release.
    limit: Option<u32>,
    began_ms: u64,
}

impl World {
    /// Reserves a place under a limit, or else releases the reservation.
    pub(in crate::leases) fn start_reservation_call(&mut self, index: usize, name: u8, limit: Option<u32>) {
        let (process, began_ms) = (&mut self.processes[index], self.clock.now_ms());
        if began_ms < process.trouble.stall_ends_ms {
            return;
        }
        process.take_events(began_ms);
        process.link().is_reserving = true;
        let call = match limit {
            Some(limit) => {
                let call = process.places.with_limit(limit.into()).unwrap().reserve(KEY, &[name]);
                call.map(|result| result.map(Outcome::Reserved))
            }
            None => {
                let call = process.places.release_reservation(KEY, &[name]);
                call.map(|result| result.map(|is_confirmed| Outcome::Released { is_confirmed }))
            }
        };
        self.run_reservation_call(index, ReservationCall { call: Driven::new(call), name, limit, began_ms });
    }

    pub(in crate::leases) fn run_reservation_calls(&mut self, index: usize) {
        for call in mem::take(&mut self.processes[index].reservation_calls) {
            self.run_reservation_call(index, call);
        }
    }

    fn run_reservation_call(&mut self, index: usize, mut call: ReservationCall) {
        let (process, now_ms) = (&mut self.processes[index], self.clock.now_ms());
        process.link().is_reserving = true;
        let result = call.call.run(now_ms);
        process.link().is_reserving = false;
        let events = process.take_events(now_ms);
        let reply = self.check_reservation_requests(&call, &events);

        let process = &mut self.processes[index];
        let Some(result) = result else {
            assert!(now_ms < call.began_ms + DEADLINE_MS, "a reservation call outlasts its deadline at {now_ms}");
            process.reservation_calls.push(call);
            return;
        };
        if process.kind.is_none() {
            self.check_reservation_in_memory(&call, &result.unwrap());
        } else if process.has_ids() {
            check_reservation_in_store(process, &call, &result.unwrap(), reply, self.setup.on_failure, now_ms);
        } else {
            assert!(matches!(result, Err(CallError::Unsupported(_))), "a store without IDs reserves at {now_ms}");
        }
    }

    /// Returns the reply that the call has read, if any.
    fn check_reservation_requests(
        &mut self,
        call: &ReservationCall,
        events: &[Event],
    ) -> Option<Result<Reply, Failure>> {
        let (now_ms, mut last_response) = (self.clock.now_ms(), None);
        for event in events {
            match event {
                Event::Sent(command) if command.purpose == Purpose::Reservation => {
                    let Query::Lease { id, action, .. } = command.query else { panic!("a reservation has no ID") };
                    // A tombstone would deny the next use of the name.
                    assert_eq!(action, if call.limit.is_some() { LeaseAction::Put } else { LeaseAction::Drop });
                    self.reservations.ids.entry(call.name).or_insert(id);
                    let is_unique =
                        self.reservations.ids.iter().all(|(name, its)| (*name == call.name) == (*its == id));
                    assert!(is_unique, "a name does not have one ID of its own in all processes");
                    // A late request could hit the next use of the name.
                    assert!(
                        now_ms < call.began_ms + DEADLINE_MS,
                        "a reservation is sent after its deadline at {now_ms}"
                    );
                }
                Event::Read(_, response) => last_response = Some(response.clone()),
                Event::Sent(_) => {}
            }
        }
        last_response
    }

    fn check_reservation_in_memory(&mut self, call: &ReservationCall, outcome: &Outcome) {
        let (process, now_ms) = (&self.processes[0], self.clock.now_ms());
        let (Outcome::Reserved(decision), Some(limit)) = (outcome, call.limit) else {
            assert!(matches!(outcome, Outcome::Released { is_confirmed: true }));
            self.reservations.expires_ms.remove(&call.name);
            return;
        };
        let is_renewal = self.reservations.expires_ms.get(&call.name).is_some_and(|expires_ms| now_ms < *expires_ms);
        let has_room = process.holders.len() + self.reservations.in_memory(now_ms) < limit as usize;
        let has_waiter = process.callers.iter().any(|caller| caller.limit == limit);
        assert_eq!(decision.is_allowed(), is_renewal || (has_room && !has_waiter), "a reservation at {now_ms}");
        if decision.is_allowed() {
            self.reservations.expires_ms.insert(call.name, now_ms + self.setup.lease_ms);
        }
    }
}

/// The result is the store's reply. Without one a release is unconfirmed, and only `allow` allows a reservation.
fn check_reservation_in_store(
    process: &Process,
    call: &ReservationCall,
    outcome: &Outcome,
    response: Option<Result<Reply, Failure>>,
    on_failure: OnFailure,
    now_ms: u64,
) {
    let is_busy = matches!(response, Some(Err(Failure::Busy(_))));
    // Other writers of the key can win every swap against a process that has no fault of its own.
    let is_contended = matches!(response, Some(Err(Failure::Contended(_)))) && now_ms >= call.began_ms + DEADLINE_MS;
    let reply = response.and_then(Result::ok);
    let may_fail = call.began_ms < process.trouble.in_doubt.end || process.is_probing(now_ms) || is_contended;
    assert!(reply.is_some() || may_fail, "a reservation call fails beside a healthy store at {now_ms}");
    match (outcome, reply) {
        (Outcome::Released { is_confirmed }, _) => assert_eq!(*is_confirmed, reply.is_some(), "a release at {now_ms}"),
        (Outcome::Reserved(decision), Some(reply)) => {
            let expected = (reply.decision().is_allowed(), DecidedBy::Store, call.limit);
            assert_eq!((decision.is_allowed(), decision.decided_by, Some(decision.limit)), expected, "at {now_ms}");
        }
        (Outcome::Reserved(decision), None) => {
            let may_allow = on_failure == OnFailure::Allow && !is_busy && !process.is_swap();
            assert!(decision.degraded && (may_allow || !decision.is_allowed()), "a failed reservation at {now_ms}");
        }
    }
}
