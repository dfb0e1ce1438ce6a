//! The sending of unsent writes: which one is next, how many are in flight, and what a result does to the list.

use super::list::List;
use super::sums::{Horizon, Write};
use crate::decision::Decision;
use crate::driver::call::{Call, Sleep, Step};
use crate::driver::request::RequestOutcome;
use crate::driver::request::in_flight::Fate;
use crate::driver::request::late_grants::LateGrant;
use crate::driver::request::mode::Mode;
use crate::driver::supervisor::Supervisor;
use crate::driver::timeout::LATE_MS;
use crate::key::{AsKey, OwnedKey};
use crate::operation::Operation;
use crate::sync::Ordering;
use crate::view::Limits;
use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;
use core::task::Waker;

/// How many resends can be in flight on a store's own connections. Each success allows one more. WebAssembly has no such store.
const MAX_IN_FLIGHT: usize = if cfg!(feature = "std") { 64 } else { 1 };
/// A new failure loses the calls that are being resent. So with a backlog of up to `FEW_CALLS`, only one is in flight.
/// Each further `CALLS_PER_RISK` calls in the backlog allow one more.
const FEW_CALLS: u32 = 10_000;
const CALLS_PER_RISK: u32 = 256;
/// How often `ready` looks at the list while others are sending it.
const LOOK_MS: u64 = 5;
/// How many open breakers one `ready` probes at most.
const MAX_PROBES: u8 = 64;

#[derive(Default)]
pub(super) struct Resends {
    pub(super) in_flight: Vec<Resend>,
    /// The number of the last one.
    number: u64,
    /// The key of the last one. The keys take turns, so that a failed shard holds up no other.
    key: Option<OwnedKey>,
    /// How many have succeeded in a row.
    successes: usize,
}

/// A write in flight.
pub(super) struct Resend {
    number: u64,
    /// From then on it holds up no other. The reply of a user's client may never come.
    overdue_ms: u64,
    pub(super) write: Box<Write>,
}

impl List {
    /// Takes the first write of the next key, or a part of it, if there is room for another in flight.
    fn take_next(&mut self, horizon: Horizon<'_>, clock_ms: u64) -> Option<Box<Write>> {
        let (mut in_flight, mut room) = (0, 1 + self.calls.saturating_sub(FEW_CALLS) / CALLS_PER_RISK);
        for resend in self.resends.in_flight.iter().filter(|resend| clock_ms < resend.overdue_ms) {
            in_flight += 1;
            room = room.saturating_sub(resend.write.calls);
        }
        if room == 0 || in_flight >= MAX_IN_FLIGHT || in_flight > self.resends.successes {
            return None;
        }
        // A key sends one write at a time.
        for _ in 0..=in_flight {
            let start = self.turn_to_next_key(horizon)?;
            let key = self.writes[start].key();
            if in_flight > 0 && self.resends.in_flight.iter().any(|resend| resend.write.key() == key) {
                continue;
            }
            let mut write = self.writes.remove(start);
            while self.writes.get_mut(start).is_some_and(|next| write.absorb(next, horizon)) {
                self.writes.remove(start);
            }
            if let Some(part) = write.split_off(room, horizon) {
                self.writes.insert(start, mem::replace(&mut write, part));
            }
            return Some(write);
        }
        None
    }

    /// Returns the index of the next key's first write, and drops the expired writes before it.
    fn turn_to_next_key(&mut self, horizon: Horizon<'_>) -> Option<usize> {
        let mut start = self.resends.key.as_ref().map_or(0, |key| self.range(key.as_key()).end);
        loop {
            // The end of a window can expire every write, so they are removed in one pass.
            let mut end = start;
            while let Some(write) = self.writes.get(end).filter(|write| write.has_expired(horizon)) {
                self.losses.add(write.permits, write.made_ms);
                end += 1;
            }
            self.remove(start..end, &mut |_| true);
            if start < self.writes.len() || start == 0 {
                self.resends.key = Some(OwnedKey::new(self.writes.get(start)?.key()));
                return Some(start);
            }
            start = 0;
        }
    }
}

impl Supervisor {
    /// Returns the next write that can be sent now, with its view and its number. The request must call `end_resend`.
    pub(in crate::driver::supervisor) fn next_unsent(
        &self,
        at_ms: Option<u64>,
    ) -> Option<(Operation<OwnedKey>, Limits, u64)> {
        let (horizon, clock_ms) = (self.limit.horizon(at_ms), self.limit.clock.now_ms());
        // A store with connections completes each request at some time.
        let overdue_ms = if self.profile.transport.has_connections() { u64::MAX } else { clock_ms + LATE_MS };
        self.limit.update_unsent(|list| {
            let write = list.take_next(horizon, clock_ms)?;
            let resends = &mut list.resends;
            resends.number += 1;
            let next = (write.to_send(horizon), write.limits, resends.number);
            resends.in_flight.push(Resend { number: resends.number, overdue_ms, write });
            Some(next)
        })
    }

    /// Reads the key of the last resend, even if its breaker is open.
    fn probe_last_resend(self: &Arc<Self>, at_ms: Option<u64>) -> Option<Call<RequestOutcome>> {
        let key = self.limit.update_unsent(|list| list.resends.key.clone())?;
        let mode = Mode::Strict { timeout_ms: self.settings.deadline_ms, fails_fast: false };
        Some(self.request(Operation::Remaining(key.as_key()), at_ms, mode))
    }

    /// Returns the time as of which the store has counted a resend, if its reply is the `grant` of a sum.
    pub(in crate::driver) fn counted_ms<K>(&self, resend: &Operation<K>, grant: Option<Decision>) -> Option<u64> {
        let arrived_ms = grant?.at_ms;
        match resend {
            Operation::Amend { amendment, .. } if self.limit.can_backdate => Some(amendment.counted_ms(arrived_ms)),
            _ => Some(arrived_ms),
        }
    }

    /// Records how a resend has ended. During load shedding (`is_shedding`), only one resend stays in flight.
    pub(in crate::driver) fn end_resend(
        self: &Arc<Self>,
        number: u64,
        fate: Fate,
        counted_ms: Option<u64>,
        is_shedding: bool,
        at_ms: Option<u64>,
    ) {
        let limit = &self.limit;
        let (horizon, clock_ms) = (limit.horizon(at_ms), limit.clock.now_ms());
        let allows_more = fate == Fate::Executed && self.profile.transport.has_connections() && !is_shedding;
        let ended = limit.update_unsent(|list| {
            let Resends { in_flight, successes, .. } = &mut list.resends;
            let mut write = in_flight.swap_remove(in_flight.iter().position(|resend| resend.number == number)?).write;
            *successes = if allows_more { *successes + 1 } else { 0 };
            if fate == Fate::Unexecuted {
                write.permits -= mem::take(&mut write.withdrawn);
                list.insert(write, horizon);
                return None;
            }
            if fate == Fate::Executed {
                limit.unsent.confirmed_ms.store(clock_ms, Ordering::Relaxed);
            }
            let late =
                counted_ms.map_or(LateGrant::InDoubt, |at_ms| LateGrant::Amended { at_ms, limits: write.limits });
            for receipt in mem::take(&mut write.receipts) {
                list.receipts -= 1;
                limit.late_grants.remember(write.key(), receipt, late, clock_ms);
            }
            if fate == Fate::Unknown || (write.is_sum() && counted_ms.is_none()) {
                list.lose(&write);
                list.losses.add(-write.withdrawn, write.made_ms);
            }
            Some(write)
        });
        if let (Some(write), Some(counted_ms)) = (ended, counted_ms) {
            self.take_back(write.key(), write.withdrawn, counted_ms, at_ms);
        }
        self.resend_in_background();
    }
}

/// The last step of `ready`, which sends the unsent writes. A store without its own connections has no other way to
/// empty the list before its process exits.
#[derive(Default)]
pub(in crate::driver) struct Drain {
    call: Option<Call<RequestOutcome>>,
    began_ms: Option<u64>,
    probes: u8,
}

impl Drain {
    /// Ends when the list is empty, at `ends_ms`, when a request fails, or when none is confirmed for a deadline.
    pub(in crate::driver) fn poll(
        &mut self,
        supervisor: &Arc<Supervisor>,
        ends_ms: u64,
        waker: &Waker,
    ) -> Result<(), Sleep> {
        let limit = &supervisor.limit;
        loop {
            let (now_ms, at_ms) = (limit.clock.now_ms(), supervisor.given_time_ms());
            let left_ms = ends_ms.saturating_sub(now_ms);
            match self.call.as_mut().map(|call| call.poll(waker)) {
                Some(Step::Sleep(wait_ms)) if left_ms > 0 => {
                    return Err(Sleep(Some(wait_ms.unwrap_or(left_ms).min(left_ms))));
                }
                Some(Step::Done(RequestOutcome { failure: None, .. })) => {
                    self.call = None;
                    supervisor.resent(true, if supervisor.resends_in_background() { u8::MAX } else { 0 }, at_ms);
                }
                Some(_) => break,
                None => {}
            }
            let since_ms = limit.last_resent_ms().max(*self.began_ms.get_or_insert(now_ms));
            if limit.unsent.is_empty() || left_ms == 0 || now_ms > since_ms + supervisor.settings.deadline_ms {
                break;
            }
            self.call = match supervisor.resend_unsent(0, at_ms).map(Call::into_done) {
                // The test key of `ready` has closed only the breaker of its own shard, and a resend is never a probe.
                Some(Ok(RequestOutcome { failure: Some(_), .. })) if self.probes < MAX_PROBES => {
                    self.probes += 1;
                    supervisor.probe_last_resend(at_ms)
                }
                Some(Ok(outcome)) => Some(Call::done(outcome)),
                Some(Err(in_flight)) => Some(in_flight),
                None => None,
            };
            if self.call.is_none() && !limit.unsent.is_empty() {
                return Err(Sleep(Some(LOOK_MS.min(left_ms))));
            }
        }
        self.call = None;
        supervisor.emit_warnings();
        Ok(())
    }
}
