//! Places under an ID of the user's, which any process can renew or release.
//!
//! With a store, a reservation never enters the ledger, which another process's release could not reach. Its ID can be
//! used again after the release, so it gets no tombstone, and no request outlives its call.

use super::grants::{Grants, hashed_id};
use super::view::{View, WAIT_MS, denied};
use crate::decision::{DecidedBy, Decision, Kind};
use crate::driver::{
    Call, CallError, Failure, LeaseAction, LeaseId, OnFailure, Query, Reply, Sleep, StoreRequest, StoredKey, Work,
};
use crate::key::{AsKey, KeyRef, OwnedKey};
use crate::queue::error::WaitError;
use alloc::sync::Arc;
use core::mem;
use core::task::Waker;

/// The pause before a failed request is sent again.
const RETRY_MS: u64 = 100;
const NO_IDS: &str =
    "store has no lease IDs; reserve and release need Redis, PostgreSQL, a swap store, or a limit in memory";

pub(super) fn reserve(view: &Arc<View>, key: KeyRef<'_>, id: &[u8]) -> Call<Result<Decision, CallError>> {
    let id = match reservation_id(view, key, id) {
        Ok(id) => id,
        Err(error) => return Call::done(Err(error)),
    };
    if view.limit > 0 && !view.store().is_in_memory() {
        return Call::running(Reserve(Command::new(view, key, id, LeaseAction::Put)));
    }
    let decision = reserve_in_process(view, key, id);
    view.store().wide.count(&decision, None);
    Call::done(Ok(decision))
}

pub(super) fn release_reservation(view: &Arc<View>, key: KeyRef<'_>, id: &[u8]) -> Call<Result<bool, CallError>> {
    let id = match reservation_id(view, key, id) {
        Ok(id) => id,
        Err(error) => return Call::done(Err(error)),
    };
    if !view.store().is_in_memory() {
        return Call::running(ReleaseReservation(Command::new(view, key, id, LeaseAction::Drop)));
    }
    let ledger = view.ledger();
    ledger.reserved.release(&ledger.rows, id);
    Call::done(Ok(true))
}

/// Processes of different versions must derive the same ID, so this is a stored format.
fn reservation_id(view: &View, key: KeyRef<'_>, id: &[u8]) -> Result<LeaseId, CallError> {
    if view.store().grants != Grants::WithIds && !view.store().is_in_memory() {
        return Err(CallError::Unsupported(NO_IDS));
    }
    let key = StoredKey::new(key);
    Ok(hashed_id(&[&[key.kind()], &(key.bytes().len() as u64).to_le_bytes(), key.bytes(), id]))
}

fn reserve_in_process(view: &View, key: KeyRef<'_>, id: LeaseId) -> Decision {
    let now_ms = view.store().now_ms();
    if view.limit == 0 {
        return view.limiter.exceeds_limit(now_ms);
    }
    let ledger = view.ledger();
    ledger.expire_reservations(now_ms);
    let decision = view.decision(DecidedBy::Store, now_ms);
    match ledger.reserved.reserve(&ledger.rows, key, id, view.turn(u64::MAX), now_ms + view.store().lease_ms) {
        Ok(held) => Decision { remaining: view.limit.saturating_sub(held), reset_after_ms: WAIT_MS, ..decision },
        Err(kind) => denied(kind, decision),
    }
}

/// A request that is repeated after a failure, within one deadline.
struct Command {
    view: Arc<View>,
    key: OwnedKey,
    id: LeaseId,
    action: LeaseAction,
    phase: Phase,
    ends_ms: u64,
}

enum Phase {
    Paused { until_ms: u64 },
    Sent(StoreRequest),
}

impl Command {
    fn new(view: &Arc<View>, key: KeyRef<'_>, id: LeaseId, action: LeaseAction) -> Command {
        let ends_ms = view.store().steady_ms() + view.store().deadline_ms();
        let phase = Phase::Paused { until_ms: 0 };
        let mut command = Command { view: Arc::clone(view), key: OwnedKey::new(key), id, action, phase, ends_ms };
        command.send();
        command
    }

    fn send(&mut self) {
        let Command { view, id, action, .. } = self;
        let limiter = if *action == LeaseAction::Put { &view.limiter } else { &view.store().wide };
        let query = Query::Lease { key: self.key.as_key(), id: *id, action: *action };
        self.phase = Phase::Sent(limiter.ask_store(query, self.ends_ms.saturating_sub(view.store().steady_ms())));
    }

    fn poll(&mut self, waker: &Waker) -> Result<Result<Reply, Failure>, Sleep> {
        loop {
            match &mut self.phase {
                // The caller was stalled, and by now another call may have used the ID.
                Phase::Paused { .. } if self.view.store().steady_ms() >= self.ends_ms => {
                    return Ok(Err(Failure::not_sent()));
                }
                Phase::Paused { until_ms } => match until_ms.saturating_sub(self.view.store().steady_ms()) {
                    0 => self.send(),
                    left_ms => return Err(Sleep(Some(left_ms))),
                },
                Phase::Sent(request) => {
                    let result = request.poll(waker)?;
                    let until_ms = self.view.store().steady_ms() + RETRY_MS;
                    // A lost connection is worth another try, unless the circuit breaker is open or no time would be left.
                    let is_lost = matches!(result, Err(Failure::Error(_))) && request.was_sent;
                    if !is_lost || until_ms + RETRY_MS > self.ends_ms {
                        return Ok(result);
                    }
                    self.phase = Phase::Paused { until_ms };
                }
            }
        }
    }
}

impl Drop for Command {
    fn drop(&mut self) {
        if self.view.store().is_inherited() {
            mem::forget((mem::replace(&mut self.phase, Phase::Paused { until_ms: 0 }), Arc::clone(&self.view)));
        }
    }
}

struct Reserve(Command);

impl Work<Result<Decision, CallError>> for Reserve {
    fn poll(&mut self, waker: &Waker) -> Result<Result<Decision, CallError>, Sleep> {
        if self.0.view.store().is_inherited() {
            return Ok(Err(WaitError::Closed.into()));
        }
        let result = self.0.poll(waker)?.map(Reply::decision);
        let view = &self.0.view;
        let decision = match &result {
            Ok(decision) if decision.blocked => *decision,
            Ok(decision) if decision.is_allowed() => Decision { reset_after_ms: WAIT_MS, ..*decision },
            Ok(decision) => denied(decision.kind, *decision),
            Err(failure) => {
                let fails_open = view.store().wide.fallback_for(failure) == OnFailure::Allow;
                let effect = if fails_open { "reservations are allowed" } else { "reservations are denied" };
                view.store().wide.report_failed_check(self.0.key.as_key(), failure, effect);
                let uncounted = view.decision(DecidedBy::Nobody, view.store().now_ms());
                if fails_open { uncounted } else { denied(Kind::Denied, uncounted) }
            }
        };
        view.store().wide.count(&decision, result.err().map(|failure| failure.is_busy()));
        Ok(Ok(decision))
    }
}

struct ReleaseReservation(Command);

impl Work<Result<bool, CallError>> for ReleaseReservation {
    fn poll(&mut self, waker: &Waker) -> Result<Result<bool, CallError>, Sleep> {
        if self.0.view.store().is_inherited() {
            return Ok(Err(WaitError::Closed.into()));
        }
        let result = self.0.poll(waker)?;
        if let Err(failure) = &result {
            self.0.view.store().wide.report_failed_release(self.0.key.as_key(), failure, "releases may be lost");
        }
        Ok(Ok(result.is_ok()))
    }
}
