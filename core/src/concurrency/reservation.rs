//! Places under an ID of the user's, which any process can renew or release.
//!
//! With a store, a reservation never enters the ledger, which another process's release could not reach. Its ID can be
//! used again after the release, so it gets no tombstone, and no request outlives its call.

use super::Places;
use super::admission::{WAIT_MS, denied};
use super::grants::{Grants, hashed_id};
use crate::decision::{DecidedBy, Decision, Kind};
use crate::driver::{
    Call, CallError, Failure, LeaseAction, LeaseId, OnFailure, Query, Reply, Step, StoreRequest, StoredKey, Work,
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

impl Places {
    /// Starts taking or renewing a place under an ID. It never waits for one, and the place expires after `lease_ms`.
    pub fn reserve(self: &Arc<Self>, key: KeyRef<'_>, id: &[u8]) -> Call<Result<Decision, CallError>> {
        let id = match self.reservation_id(key, id) {
            Ok(id) => id,
            Err(error) => return Call::done(Err(error)),
        };
        if self.limit > 0 && !self.is_in_memory() {
            return Call::running(Reserve(Command::new(self, key, id, LeaseAction::Put)));
        }
        let decision = self.reserve_in_process(key, id);
        self.wide.count(&decision, None);
        Call::done(Ok(decision))
    }

    /// Starts freeing the place of an ID, if it has one. The result is whether the store has confirmed that.
    pub fn release_reservation(self: &Arc<Self>, key: KeyRef<'_>, id: &[u8]) -> Call<Result<bool, CallError>> {
        let id = match self.reservation_id(key, id) {
            Ok(id) => id,
            Err(error) => return Call::done(Err(error)),
        };
        if !self.is_in_memory() {
            return Call::running(ReleaseReservation(Command::new(self, key, id, LeaseAction::Drop)));
        }
        self.ledger.release_reservation(id);
        Call::done(Ok(true))
    }

    /// Processes of different versions must derive the same ID, so this is a stored format.
    fn reservation_id(&self, key: KeyRef<'_>, id: &[u8]) -> Result<LeaseId, CallError> {
        if self.grants != Grants::WithIds && !self.is_in_memory() {
            return Err(CallError::Unsupported(NO_IDS));
        }
        let key = StoredKey::new(key);
        Ok(hashed_id(&[&[key.kind()], &(key.bytes().len() as u64).to_le_bytes(), key.bytes(), id]))
    }

    fn reserve_in_process(&self, key: KeyRef<'_>, id: LeaseId) -> Decision {
        let now_ms = self.now_ms();
        if self.limit == 0 {
            return self.view.exceeds_limit(now_ms);
        }
        self.ledger.expire_reservations(now_ms);
        let decision = self.decision(DecidedBy::Store, now_ms);
        match self.ledger.reserve(key, id, self.turn(u64::MAX), now_ms + self.lease_ms) {
            Ok(held) => Decision { remaining: self.limit.saturating_sub(held), reset_after_ms: WAIT_MS, ..decision },
            Err(kind) => denied(kind, decision),
        }
    }
}

/// A request that is repeated after a failure, within one deadline.
struct Command {
    places: Arc<Places>,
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
    fn new(places: &Arc<Places>, key: KeyRef<'_>, id: LeaseId, action: LeaseAction) -> Command {
        let ends_ms = places.steady_ms() + places.wide.settings().deadline_ms;
        let phase = Phase::Paused { until_ms: 0 };
        let mut command = Command { places: Arc::clone(places), key: OwnedKey::new(key), id, action, phase, ends_ms };
        command.send();
        command
    }

    fn send(&mut self) {
        let Command { places, id, action, .. } = self;
        let limiter = if *action == LeaseAction::Put { &places.view } else { &places.wide };
        let query = Query::Lease { key: self.key.as_key(), id: *id, action: *action };
        self.phase = Phase::Sent(limiter.ask_store(query, self.ends_ms.saturating_sub(places.steady_ms())));
    }

    fn poll<T>(&mut self, waker: &Waker) -> Result<Result<Reply, Failure>, Step<T>> {
        loop {
            match &mut self.phase {
                // The caller was stalled, and by now another call may have used the ID.
                Phase::Paused { .. } if self.places.steady_ms() >= self.ends_ms => return Ok(Err(Failure::not_sent())),
                Phase::Paused { until_ms } => match until_ms.saturating_sub(self.places.steady_ms()) {
                    0 => self.send(),
                    left_ms => return Err(Step::Sleep(Some(left_ms))),
                },
                Phase::Sent(request) => {
                    let result = request.poll(waker)?;
                    let until_ms = self.places.steady_ms() + RETRY_MS;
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
        if self.places.is_inherited() {
            mem::forget((mem::replace(&mut self.phase, Phase::Paused { until_ms: 0 }), Arc::clone(&self.places)));
        }
    }
}

struct Reserve(Command);

impl Work<Result<Decision, CallError>> for Reserve {
    fn poll(&mut self, waker: &Waker) -> Result<Result<Decision, CallError>, Step<Result<Decision, CallError>>> {
        if self.0.places.is_inherited() {
            return Ok(Err(WaitError::Closed.into()));
        }
        let result = self.0.poll(waker)?.map(Reply::decision);
        let places = &self.0.places;
        let decision = match &result {
            Ok(decision) if decision.blocked => *decision,
            Ok(decision) if decision.is_allowed() => Decision { reset_after_ms: WAIT_MS, ..*decision },
            Ok(decision) => denied(decision.kind, *decision),
            Err(failure) => {
                let fails_open = places.wide.fallback_for(failure) == OnFailure::Allow;
                let effect = if fails_open { "reservations are allowed" } else { "reservations are denied" };
                places.wide.report_failed_check(self.0.key.as_key(), failure, effect);
                let uncounted = places.decision(DecidedBy::Nobody, places.now_ms());
                if fails_open { uncounted } else { denied(Kind::Denied, uncounted) }
            }
        };
        places.wide.count(&decision, result.err().map(|failure| failure.is_busy()));
        Ok(Ok(decision))
    }
}

struct ReleaseReservation(Command);

impl Work<Result<bool, CallError>> for ReleaseReservation {
    fn poll(&mut self, waker: &Waker) -> Result<Result<bool, CallError>, Step<Result<bool, CallError>>> {
        if self.0.places.is_inherited() {
            return Ok(Err(WaitError::Closed.into()));
        }
        let result = self.0.poll(waker)?;
        if let Err(failure) = &result {
            self.0.places.wide.report_failed_release(self.0.key.as_key(), failure, "releases may be lost");
        }
        Ok(Ok(result.is_ok()))
    }
}
