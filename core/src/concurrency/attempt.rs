//! One attempt to take a place: a single request to the store, under an ID of its own.

use super::Places;
use super::admission::denied;
use super::grants::{Grant, Grants, Receipt};
use crate::decision::{DecidedBy, Decision, Kind};
use crate::driver::{Failure, Step, StoreRequest};
use crate::key::{AsKey, KeyRef, OwnedKey};
use alloc::sync::Arc;
use core::mem;
use core::task::Waker;

/// How an attempt has ended.
pub(super) enum Outcome {
    /// The limit is in memory, where the ledger decides.
    NoStore,
    Granted(Grant),
    Denied(Decision),
    Failed(Failure),
}

/// An attempt in flight. Dropping it frees whatever the store grants.
pub(super) struct Attempt {
    places: Arc<Places>,
    key: OwnedKey,
    /// `None` once the attempt has ended.
    put: Option<(StoreRequest, Receipt)>,
    timeout_ms: u64,
    sent_ms: u64,
    /// When it was sent, by the steady clock.
    pub(super) began_ms: u64,
    /// Whether it replaces an attempt whose grant expired before it was read.
    is_second_try: bool,
}

impl Places {
    /// Starts an attempt, or returns its outcome if that needs no request. `left_ms` is what remains of the timeout of a
    /// call that waits.
    pub(super) fn attempt(self: &Arc<Self>, key: KeyRef<'_>, left_ms: Option<u64>) -> Result<Attempt, Outcome> {
        let now_ms = self.now_ms();
        self.ledger.expire_reservations(now_ms);
        if self.limit == 0 {
            return Err(Outcome::Denied(self.view.exceeds_limit(now_ms)));
        }
        if self.grants == Grants::None {
            return Err(Outcome::NoStore);
        }
        if self.can_outrun_renewals() && self.ledger.held(key) >= self.limit {
            return Err(Outcome::Denied(denied(Kind::Denied, self.decision(DecidedBy::Store, now_ms))));
        }
        Ok(Attempt::send(self, key, self.wide.check_timeout_ms(left_ms), false))
    }
}

impl Attempt {
    fn send(places: &Arc<Places>, key: KeyRef<'_>, timeout_ms: u64, is_second_try: bool) -> Attempt {
        let (sent_ms, began_ms) = (places.now_ms(), places.steady_ms());
        let mut receipt = places.new_receipt();
        let request = places.view.attempt_in_store(receipt.begin_put(key), timeout_ms);
        let (places, key) = (Arc::clone(places), OwnedKey::new(key));
        Attempt { places, key, put: Some((request, receipt)), timeout_ms, sent_ms, began_ms, is_second_try }
    }

    pub(super) fn poll<T>(&mut self, waker: &Waker) -> Result<Outcome, Step<T>> {
        let Some((request, receipt)) = &mut self.put else { return Err(Step::Sleep(None)) };
        let result = request.poll(waker)?;
        let mut receipt = *receipt;
        let (places, key) = (&self.places, self.key.as_key());
        if result.is_err() && request.may_have_run() {
            places.release_later(key, receipt, request);
        }
        self.put = None;
        places.ledger.outage.observe(&result, self.began_ms, places.steady_ms());
        let decision = match result {
            Ok(reply) => reply.decision(),
            Err(failure) => return Ok(Outcome::Failed(failure)),
        };
        places.resend_without_timer();
        if decision.blocked {
            return Ok(Outcome::Denied(decision));
        }
        if !decision.is_allowed() {
            return Ok(Outcome::Denied(denied(decision.kind, decision)));
        }

        receipt.end_put(Some(decision));
        let now_ms = places.now_ms();
        if !places.has_expired(self.sent_ms, now_ms) {
            return Ok(Outcome::Granted(Grant { decision, receipt, sent_ms: self.sent_ms }));
        }
        places.discard(key, receipt);
        if self.is_second_try {
            return Ok(Outcome::Denied(denied(Kind::Denied, places.decision(DecidedBy::Nobody, now_ms))));
        }
        *self = Attempt::send(places, key, self.timeout_ms, true);
        self.poll(waker)
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        let put = self.put.take();
        if self.places.is_inherited() {
            mem::forget((put, Arc::clone(&self.places)));
        } else if let Some((request, receipt)) = put
            && request.may_have_run()
        {
            // The put goes first, in case its client only sends it in the background.
            drop(request);
            self.places.discard(self.key.as_key(), receipt);
        }
    }
}
