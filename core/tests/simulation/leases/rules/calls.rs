//! The rules for a call that has not ended: when it asks the store, and for how long it may wait.

use crate::leases::link::{Command, Event, Outage, Purpose};
use crate::leases::process::Process;
use crate::leases::task::Driven;
use crate::leases::world::{DEADLINE_MS, TICK_MS, World};
use ratelimit_core::concurrency::Acquired;
use ratelimit_core::driver::{Call, CallError, Failure, OnFailure, Reply};

pub(super) const MAX_PAUSE_MS: u64 = 500;
const REPEAT_AFTER_MS: u64 = 50;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(in crate::leases) enum CallKind {
    /// `acquire` with a timeout of 0.
    Try,
    /// `acquire_for_request`.
    Request,
    Wait {
        timeout_ms: u64,
    },
}

impl CallKind {
    pub(in crate::leases) fn timeout_ms(self) -> u64 {
        if let CallKind::Wait { timeout_ms } = self { timeout_ms } else { 0 }
    }
}

/// A call for a lease, and what the rules remember of it.
pub(in crate::leases) struct Caller {
    pub(in crate::leases) call: Driven<Result<Acquired, CallError>>,
    pub(in crate::leases) hold_ms: u64,
    pub(super) limit: u32,
    pub(super) kind: CallKind,
    pub(super) began_ms: u64,
    /// From when it is certain to be in line. Before that, its first attempt may be in flight.
    pub(super) waits_from_ms: u64,
    /// Its last attempt, until it reads the response.
    pub(super) attempt: Option<Command>,
    /// When that attempt reached its deadline after a lost swap.
    pub(super) contended_ms: Option<u64>,
    /// When it last read a denial of the store.
    pub(super) denied_ms: Option<u64>,
    /// The end of the longest pause after that denial, if it was first in line.
    polls_by_ms: Option<u64>,
    /// When a request began to wait for its second attempt.
    repeats_from_ms: Option<u64>,
    /// When it last had a reason to wait for a place, and to wait for the store.
    excused_ms: u64,
    pub(super) store_worked_ms: u64,
}

impl Caller {
    pub(in crate::leases) fn new(
        call: Call<Result<Acquired, CallError>>,
        limit: u32,
        kind: CallKind,
        hold_ms: u64,
        now_ms: u64,
    ) -> Caller {
        Caller {
            call: Driven::new(call),
            hold_ms,
            limit,
            kind,
            began_ms: now_ms,
            waits_from_ms: if kind.timeout_ms() == 0 { u64::MAX } else { now_ms },
            attempt: None,
            contended_ms: None,
            denied_ms: None,
            polls_by_ms: None,
            repeats_from_ms: None,
            excused_ms: now_ms,
            store_worked_ms: now_ms,
        }
    }
}

impl World {
    /// Checks what a call has sent and read in one poll.
    pub(in crate::leases) fn check_poll(&mut self, index: usize, position: usize, events: &[Event], has_ended: bool) {
        let (process, now_ms) = (&mut self.processes[index], self.clock.now_ms());
        let round_trip_ms = (2 + u64::from(self.setup.reorders)) * TICK_MS + process.queueing_ms();
        for event in events {
            match event {
                Event::Sent(command) if command.purpose == Purpose::Attempt => {
                    let caller = &mut process.callers[position];
                    let is_early = caller.repeats_from_ms.is_some_and(|from_ms| now_ms < from_ms + REPEAT_AFTER_MS);
                    assert!(!is_early, "a request repeats its check too early at {now_ms}");
                    if now_ms == caller.began_ms {
                        caller.waits_from_ms = caller.waits_from_ms.max(now_ms + round_trip_ms);
                    }
                    caller.attempt = Some(*command);
                    caller.contended_ms = None;
                    caller.polls_by_ms = None;
                }
                Event::Read(command, response) if command.purpose == Purpose::Attempt => {
                    process.callers[position].attempt = None;
                    let is_contended = matches!(response, Err(Failure::Contended(_)));
                    process.callers[position].contended_ms = is_contended.then_some(now_ms);
                    if let Ok(reply) = response {
                        observe_reply(process, position, *command, *reply, has_ended, now_ms);
                    }
                }
                _ => {}
            }
        }
        let caller = &mut process.callers[position];
        if caller.kind == CallKind::Request && caller.attempt.is_none() {
            caller.repeats_from_ms.get_or_insert(now_ms);
        }
    }

    pub(super) fn check_callers(&mut self, used: usize) {
        let (now_ms, is_in_memory) = (self.clock.now_ms(), self.is_in_memory());
        for process in self.processes.iter_mut().filter(|process| !process.callers.is_empty()) {
            let max_pause_ms = if is_in_memory { TICK_MS } else { MAX_PAUSE_MS + 6 * TICK_MS + process.queueing_ms() };
            let is_down = matches!(process.link().outage, Some(Outage::Errors | Outage::ChecksFail));
            let may_fall_back = is_down && process.in_flight() == 0 && self.setup.on_failure != OnFailure::Deny;
            let (trouble, mut limits) = (&process.trouble, Vec::new());
            let (is_healthy, is_stalled) = (now_ms >= trouble.in_doubt.end, now_ms < trouble.stall_ends_ms);
            for caller in &mut process.callers {
                let is_first = !limits.contains(&caller.limit);
                limits.push(caller.limit);
                if !is_healthy || !is_first || used >= caller.limit as usize {
                    caller.excused_ms = now_ms;
                }
                assert!(now_ms - caller.excused_ms <= max_pause_ms, "a waiter is left beside a free place at {now_ms}");

                if !may_fall_back || !is_first || is_stalled || process.holders.len() >= caller.limit as usize {
                    caller.store_worked_ms = now_ms;
                }
                let falls_back_ms = caller.store_worked_ms + self.setup.lease_ms + max_pause_ms;
                assert!(now_ms <= falls_back_ms, "a waiter outlasts a long outage at {now_ms}");

                let is_calm = caller.denied_ms > Some(trouble.ends_ms);
                let is_late = is_calm && caller.polls_by_ms.is_some_and(|by_ms| now_ms > by_ms + TICK_MS);
                assert!(!is_late, "a pause is too long at {now_ms}");

                let ends_ms = trouble.stall_ends_ms.max(caller.began_ms + caller.kind.timeout_ms());
                let repeat_ms = if caller.kind == CallKind::Request { REPEAT_AFTER_MS + DEADLINE_MS } else { 0 };
                assert!(now_ms <= ends_ms + DEADLINE_MS + repeat_ms, "a call outlasts its timeout at {now_ms}");
            }
        }
    }
}

/// Records that a call has read the store's decision. After a denial, exactly the requests that may repeat do so.
fn observe_reply(process: &mut Process, position: usize, attempt: Command, reply: Reply, has_ended: bool, now_ms: u64) {
    let Process { callers, trouble, holders, .. } = process;
    if now_ms > trouble.ends_ms {
        trouble.attempted_ms.get_or_insert(now_ms);
    }
    let Caller { limit, kind, .. } = callers[position];
    if kind.timeout_ms() > 0 {
        trouble.answered_ms.insert(limit, attempt.sent_ms);
    }
    if reply.decision().is_allowed() {
        return;
    }
    callers[position].denied_ms = Some(now_ms);
    // The store can have been full for less than a tick.
    callers[position].excused_ms = callers[position].excused_ms.max(attempt.sent_ms);
    match kind {
        CallKind::Try => assert!(has_ended, "a denied call goes on at {now_ms}"),
        CallKind::Request => {
            let is_taken = callers.iter().any(|caller| caller.repeats_from_ms.is_some());
            let may_repeat = !is_taken && holders.len() < limit as usize;
            assert_eq!(!has_ended, may_repeat, "whether a request repeats its check, at {now_ms}");
        }
        CallKind::Wait { .. } if callers[..position].iter().all(|other| other.limit != limit) => {
            callers[position].polls_by_ms = Some(now_ms + (20 * (now_ms - attempt.sent_ms)).clamp(50, MAX_PAUSE_MS));
        }
        CallKind::Wait { .. } => {}
    }
}
