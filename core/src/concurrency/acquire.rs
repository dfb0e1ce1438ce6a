//! Waiting for a place: when a call tries, and for how long it waits for a store that has failed.

use super::Places;
use super::admission::{AcquireResult, Acquired, denied};
use super::attempt::{Attempt, Outcome};
use super::grants::Grants;
use super::time::sooner;
use super::waiter::Waiter;
use crate::decision::{DecidedBy, Decision, Kind};
use crate::driver::{Call, Failure, OnFailure, Step, Work};
use crate::key::KeyRef;
use crate::queue::error::WaitError;
use crate::queue::timeout_ms;
use alloc::sync::Arc;
use core::task::Waker;
use core::time::Duration;

/// The pause after an attempt is random, up to a multiple of its duration. So waiters leave a slow store room for
/// renewals, and a newcomer polls no more often than a call that has waited.
const PAUSE_FACTOR: u64 = 20;
pub(super) const SHORT_PAUSE_MS: u64 = 50;
const LONG_PAUSE_MS: u64 = 500;
/// How long an outage lasts before the fallback decides a waiting call: one that the store has not denied, and one that it has.
const SHORT_OUTAGE_MS: u64 = 2_000;
pub(super) const LONG_OUTAGE_MS: u64 = 15_000;

struct Acquire {
    waiter: Waiter,
    phase: Phase,
    ends_ms: u64,
    /// What the call returns at its timeout.
    denial: Decision,
    /// Set if the last attempt failed.
    was_busy: Option<bool>,
}

#[allow(clippy::large_enum_variant, reason = "the call is on the heap already")]
enum Phase {
    /// The next attempt starts when it is this call's turn, but not before this steady time.
    Paused {
        until_ms: u64,
    },
    Trying(Attempt),
}

impl Places {
    /// Starts taking a place. A timeout of `None` has no end. Dropping the call takes nothing.
    ///
    /// The caller must start the renewal of the lease: see [`Lease::renew`](super::Lease::renew).
    pub fn acquire(self: &Arc<Self>, key: KeyRef<'_>, timeout: Option<Duration>) -> Call<AcquireResult> {
        let timeout_ms = timeout_ms(timeout);
        if timeout_ms == 0 {
            return self.try_acquire(key, false);
        }
        if !self.wide.is_closed()
            && let Some(result) = self.acquire_in_memory(key)
        {
            return Call::done(result);
        }
        let now_ms = self.now_ms();
        let mut call = Acquire {
            waiter: Waiter::new(self, key),
            phase: Phase::Paused { until_ms: self.ledger.yields_until_ms(key) },
            ends_ms: now_ms.saturating_add(timeout_ms),
            denial: denied(Kind::Denied, self.decision(DecidedBy::Store, now_ms)),
            was_busy: None,
        };
        call.poll(Waker::noop()).map_or_else(|_| Call::running(call), Call::done)
    }

    /// Takes a free place in memory, without the allocations of a call.
    pub(super) fn acquire_in_memory(self: &Arc<Self>, key: KeyRef<'_>) -> Option<AcquireResult> {
        if self.grants != Grants::None {
            return None;
        }
        let now_ms = self.now_ms();
        self.ledger.expire_reservations(now_ms);
        let lease = self.admit_by_ledger(key, u64::MAX, DecidedBy::Store, now_ms).ok()?;
        Some(self.count(Ok(lease), None))
    }
}

impl Work<AcquireResult> for Acquire {
    fn poll(&mut self, waker: &Waker) -> Result<AcquireResult, Step<AcquireResult>> {
        let places = Arc::clone(&self.waiter.places);
        if places.is_inherited() {
            return Ok(Err(WaitError::Closed.into()));
        }
        // The waker is registered before anything is read, so that no release, close or clock step is missed.
        self.waiter.register(waker);
        if places.wide.is_closed() {
            return Ok(Err(WaitError::Closed.into()));
        }
        let left_ms = self.ends_ms.saturating_sub(places.now_ms());

        if let Some((outcome, duration_ms)) = self.poll_attempt(left_ms, waker)? {
            // An attempt that is shed takes no time, although the store is slow.
            let is_shed =
                duration_ms == 0 && outcome.was_busy() == Some(true) && places.wide.is_shedding(self.waiter.key());
            let max_pause_ms =
                if is_shed { LONG_PAUSE_MS } else { (PAUSE_FACTOR * duration_ms).clamp(SHORT_PAUSE_MS, LONG_PAUSE_MS) };
            let until_ms = places.steady_ms() + places.ledger.pause_ms(max_pause_ms, places.process);
            self.phase = Phase::Paused { until_ms };
            if let Some(acquired) = self.handle(outcome, left_ms) {
                return Ok(places.count(acquired, self.was_busy));
            }
        }
        if let Some(lease) = self.waiter.take_grant() {
            return Ok(places.count(Ok(lease), None));
        }
        if left_ms == 0 {
            return Ok(places.count(Err(Decision { timed_out: true, ..self.denial }), self.was_busy));
        }
        // A call joins the line only when it has to sleep, so calls that find room do not wait for each other's round trips.
        if !self.waiter.is_registered() {
            return match self.waiter.join() {
                Ok(()) => self.poll(waker),
                Err(error) => Ok(Err(error.into())),
            };
        }
        Err(Step::Sleep(self.sleep_ms(left_ms)))
    }
}

impl Acquire {
    /// Starts an attempt if one is due, or continues it. Returns its outcome and duration when it has ended.
    fn poll_attempt(&mut self, left_ms: u64, waker: &Waker) -> Result<Option<(Outcome, u64)>, Step<AcquireResult>> {
        let places = Arc::clone(&self.waiter.places);
        if let Some(until_ms) = self.next_attempt_ms(left_ms) {
            if !places.is_in_memory() && left_ms > 0 && places.steady_ms() < until_ms {
                return Ok(None);
            }
            match places.attempt(self.waiter.key(), Some(left_ms)) {
                Ok(attempt) => self.phase = Phase::Trying(attempt),
                Err(outcome) => return Ok(Some((outcome, 0))),
            }
        }
        let Phase::Trying(attempt) = &mut self.phase else { return Ok(None) };
        let outcome = attempt.poll(waker).inspect_err(|_| self.waiter.let_next_try())?;
        Ok(Some((outcome, places.steady_ms().saturating_sub(attempt.began_ms))))
    }

    /// Returns the steady time at which the pause ends, or `None` during an attempt and while it is another call's turn.
    fn next_attempt_ms(&mut self, left_ms: u64) -> Option<u64> {
        let Phase::Paused { until_ms } = &mut self.phase else { return None };
        if !self.waiter.may_try(left_ms > 0) {
            return None;
        }
        // This includes a release during the last attempt, which the store has received too late.
        if let Some(free_at_ms) = self.waiter.take_own_release() {
            *until_ms = free_at_ms.min(*until_ms);
        }
        Some(*until_ms)
    }

    /// Returns the result of the call, or `None` if it goes on waiting.
    fn handle(&mut self, outcome: Outcome, left_ms: u64) -> Option<Acquired> {
        self.was_busy = outcome.was_busy();
        self.waiter.observe(&outcome);
        let places = Arc::clone(&self.waiter.places);
        let acquired = match outcome {
            Outcome::Granted(grant) if !self.waiter.is_first() => {
                self.waiter.leave_to_line(grant);
                return None;
            }
            Outcome::Failed(failure) if self.waits_for_store(&failure, left_ms) => {
                places.wide.report_failed_check(self.waiter.key(), &failure, "calls wait for it");
                Err(denied(Kind::Denied, places.decision(DecidedBy::Nobody, places.now_ms())))
            }
            outcome => places.decide(self.waiter.key(), self.waiter.arrival, outcome),
        };
        match acquired {
            Err(denial) if denial.kind != Kind::ExceedsLimit => {
                self.denial = denial;
                self.waiter.found_no_room();
                None
            }
            acquired => Some(acquired),
        }
    }

    /// Returns whether a failure is left to pass. If the fallback decided at once, one failed poll would admit a waiter
    /// in every process.
    fn waits_for_store(&self, failure: &Failure, left_ms: u64) -> bool {
        let (places, has_time) = (&self.waiter.places, left_ms > 0);
        if has_time && failure.is_temporary() {
            return true;
        }
        if places.wide.fallback_for(failure) != OnFailure::Local {
            return false;
        }
        let outage_ms = self.waiter.outage_ms();
        if self.waiter.was_denied() {
            // Until then, the leases that filled the limit are likely to be held still.
            outage_ms < places.lease_ms.min(LONG_OUTAGE_MS)
        } else {
            has_time && outage_ms < SHORT_OUTAGE_MS
        }
    }

    fn sleep_ms(&mut self, left_ms: u64) -> Option<u64> {
        let places = Arc::clone(&self.waiter.places);
        let timeout_ms = if self.ends_ms == u64::MAX { None } else { places.timer_ms(left_ms) };
        let Some(until_ms) = self.next_attempt_ms(left_ms) else { return timeout_ms };
        // In memory a release wakes the waiters of its key. Room for another key, and an expiry, wake nobody.
        let must_poll = places.grants != Grants::None || self.denial.kind == Kind::Saturated;
        let pause_ms = must_poll.then(|| until_ms.saturating_sub(places.steady_ms()));
        let expires_ms = places.ledger.reserved.next_expiry_ms();
        let expiry_ms = expires_ms.and_then(|expires_ms| places.timer_ms(expires_ms.saturating_sub(places.now_ms())));
        sooner(sooner(pause_ms, expiry_ms), timeout_ms)
    }
}
