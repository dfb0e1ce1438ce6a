//! Taking a place: the check, who decides if the store fails, and FIFO waiting.

use super::lease::Lease;
use super::ledger::{RowId, Turn};
use super::line::{Grant, Line, Position};
use super::{Places, sooner};
use crate::decision::{DecidedBy, Decision, Kind};
use crate::driver::{Call, CallError, Failure, OnFailure, Step, StoreCheck, Work};
use crate::key::{AsKey, KeyRef, OwnedKey};
use crate::queue::error::WaitError;
use crate::queue::timeout_ms;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;
use core::task::Waker;
use core::time::Duration;

/// The wait that decisions report, because nobody knows when work ends.
const WAIT_MS: u64 = 1_000;
/// The first waiter pauses for up to a tenth of the time that it has polled, within these bounds.
const SHORT_PAUSE_MS: u64 = 50;
const LONG_PAUSE_MS: u64 = 500;

/// A lease, or the denial.
pub type Acquired = Result<Lease, Decision>;
type AcquireResult = Result<Acquired, CallError>;

struct Acquire {
    places: Arc<Places>,
    key: OwnedKey,
    turn: Turn,
    /// `None` for a call that does not wait.
    ends_ms: Option<u64>,
    /// A call joins the line only when it has to sleep, so calls that find room do not wait for each other's round trips.
    is_queued: bool,
    /// The free places that the store last reported to this call, or to the waiters before it.
    room: u32,
    has_discarded_grant: bool,
    /// The check in flight, and when it was sent.
    check: Option<(StoreCheck, u64)>,
    denial: Decision,
    /// Set if the last check failed.
    was_busy: Option<bool>,
    /// These two are on the steady clock, because other processes do not follow a test clock.
    polls_since_ms: Option<u64>,
    next_poll_ms: u64,
}

impl Places {
    /// Starts taking a place. A timeout of `None` has no end. Dropping the call takes nothing.
    ///
    /// The caller must start the renewal of the lease: see [`Lease::renew`].
    pub fn acquire(self: &Arc<Self>, key: KeyRef<'_>, timeout: Option<Duration>) -> Call<AcquireResult> {
        let (timeout_ms, now_ms) = (timeout_ms(timeout), self.now_ms());
        if self.needs_no_grants()
            && !self.wide.is_closed()
            && let Ok(lease) =
                self.admit(key, Some((self.limit, u64::MAX)), self.decision(DecidedBy::Store, now_ms), None, now_ms)
        {
            self.wide.count(lease.decision(), None);
            return Call::done(Ok(Ok(lease)));
        }
        let mut acquire = Acquire {
            places: Arc::clone(self),
            key: OwnedKey::new(key),
            turn: (self.limit, self.ledger.next_arrival()),
            ends_ms: (timeout_ms > 0).then(|| now_ms.saturating_add(timeout_ms)),
            is_queued: false,
            room: 0,
            has_discarded_grant: false,
            check: None,
            denial: denied(Kind::Denied, self.decision(DecidedBy::Store, now_ms)),
            was_busy: None,
            polls_since_ms: None,
            next_poll_ms: if timeout_ms > 0 { self.ledger.yields_until_ms(key) } else { 0 },
        };
        acquire.poll(Waker::noop()).map_or_else(|_| Call::running(acquire), Call::done)
    }

    /// Makes waiting calls pause after the release of a key's last place, for a tenth of the time that it was held.
    /// Otherwise a worker in a loop would take it back at once, and other processes would never find it free.
    pub(super) fn yield_place(&self, row: RowId, acquired_ms: u64) {
        if !self.is_in_memory && self.test_clock().is_none() {
            let now_ms = self.wide.steady_ms();
            // Dividing first lets jobs of under 10 ms add up to a pause.
            self.ledger.yield_until(row, now_ms + (now_ms / 10).saturating_sub(acquired_ms / 10).min(SHORT_PAUSE_MS));
        }
    }

    /// Returns whether the caller or the store has stalled for a whole lease, so that someone else may have the place.
    fn has_expired(&self, sent_ms: u64, now_ms: u64) -> bool {
        now_ms >= sent_ms + self.lease_ms && self.test_clock().is_none()
    }

    fn decision(&self, decided_by: DecidedBy, at_ms: u64) -> Decision {
        let (limit, degraded) = (self.limit, decided_by != DecidedBy::Store);
        Decision { limit, cost: 1, at_ms, retry_after_ms: Some(0), decided_by, degraded, ..Decision::default() }
    }

    /// Creates a lease. With a `turn`, this process's leases decide whether there is room.
    fn admit(
        self: &Arc<Self>,
        key: KeyRef<'_>,
        turn: Option<Turn>,
        mut decision: Decision,
        grant: Option<Decision>,
        sent_ms: u64,
    ) -> Acquired {
        // A grant must also fit beside this process's leases, which the store may not count yet after an outage.
        // Edge workers, where no shared renewer runs, skip this: a cancelled request leaves its lease in the ledger.
        let is_bounded = turn.is_some() || (grant.is_some() && self.schedule.is_running());
        let limit = if is_bounded { self.limit } else { u32::MAX };
        let added = self.ledger.add(key, limit, turn.map(|turn| turn.1), self.wide.settings().max_identities);
        let (row, held) = added.map_err(|kind| {
            drop(self.roll_back(key, grant));
            denied(kind, decision)
        })?;
        if turn.is_some() {
            decision.remaining = self.limit - held;
        }
        if decision.decided_by != DecidedBy::Nobody {
            decision.reset_after_ms = WAIT_MS;
        }
        Ok(Lease::new(self, key, row, decision, grant, sent_ms))
    }
}

fn denied(kind: Kind, decision: Decision) -> Decision {
    Decision { kind, remaining: 0, reset_after_ms: WAIT_MS, retry_after_ms: Some(WAIT_MS), ..decision }
}

impl Acquire {
    /// Starts or continues one attempt. It returns `None` if it has left its grant to the line.
    fn attempt(&mut self, now_ms: u64, waker: &Waker) -> Result<Option<Acquired>, Step<AcquireResult>> {
        let (places, key, turn) = (&self.places, self.key.as_key(), Some(self.turn));
        let plain = |decided_by| places.decision(decided_by, now_ms);
        if self.check.is_none() && places.limit > 0 {
            if places.needs_no_grants() {
                return Ok(Some(places.admit(key, turn, plain(DecidedBy::Store), None, now_ms)));
            }
            // A test clock can jump past a lease's end before its renewal has run.
            if places.test_clock().is_some() && places.ledger.held(key) >= places.limit {
                return Ok(Some(Err(denied(Kind::Denied, plain(DecidedBy::Store)))));
            }
        }
        let left_ms = self.ends_ms.map(|ends_ms| ends_ms.saturating_sub(now_ms));
        let (check, sent_ms) =
            self.check.get_or_insert_with(|| (places.view.check_in_store(key, true, left_ms), now_ms));
        let (result, sent_ms) = (check.poll(waker).answer()?, *sent_ms);
        (self.check, self.was_busy) = (None, result.as_ref().err().map(Failure::is_busy));
        self.room = 0;
        Ok(Some(match result {
            Ok(grant) if grant.is_allowed() && places.has_expired(sent_ms, now_ms) => {
                drop(places.roll_back(key, Some(grant)));
                if !mem::replace(&mut self.has_discarded_grant, true) {
                    return self.attempt(now_ms, waker);
                }
                Err(denied(Kind::Denied, plain(DecidedBy::Nobody)))
            }
            Ok(grant) if grant.is_allowed() => {
                if (self.is_queued || left_ms > Some(0)) && !places.ledger.position(key, self.turn).is_first {
                    self.leave_to_line((grant, sent_ms));
                    return Ok(None);
                }
                places.admit(key, None, grant, Some(grant), sent_ms).inspect(|_| self.room = grant.remaining)
            }
            Ok(denial) if denial.blocked || denial.kind == Kind::ExceedsLimit => Err(denial),
            Ok(denial) => Err(denied(denial.kind, denial)),
            Err(Failure::Busy(_)) if left_ms > Some(0) => Err(denied(Kind::Denied, plain(DecidedBy::Nobody))),
            Err(failure) => match places.wide.report_failure(key, &failure) {
                OnFailure::Allow => places.admit(key, None, plain(DecidedBy::Nobody), None, now_ms),
                OnFailure::Deny => Err(denied(Kind::Denied, plain(DecidedBy::Nobody))),
                OnFailure::Local => places.admit(key, turn, plain(DecidedBy::Local), None, now_ms),
            },
        }))
    }

    fn with_line<T>(&self, run: impl FnOnce(&mut Line, u64) -> T) -> T {
        self.places.ledger.with_line(self.key.as_key(), self.turn.0, |line, _| run(line, self.turn.1))
    }

    /// Changes the line, and wakes those at its front.
    fn advance_line<T>(&self, run: impl FnOnce(&mut Line, u64) -> T) -> T {
        let (result, front) = self.with_line(|line, arrival| (run(line, arrival), Vec::from_iter(line.front())));
        front.into_iter().for_each(Waker::wake);
        result
    }

    fn join(&mut self, max_waiters: u32) -> Result<(), WaitError> {
        let join = |line: &mut Line, waiters| (waiters < max_waiters as usize).then(|| line.join(self.turn.1));
        self.is_queued = self.is_queued || self.places.ledger.with_line(self.key.as_key(), self.turn.0, join).is_some();
        if self.is_queued { Ok(()) } else { Err(WaitError::TooManyWaiters { max_waiters }) }
    }

    /// Lets the next waiter check during this one's check, if the store has room for both. Otherwise a line would get one
    /// place per round trip, and never drain while calls arrive faster than that.
    fn let_next_check(&mut self) {
        if let room @ 2.. = mem::take(&mut self.room) {
            self.advance_line(|line, arrival| line.cover(arrival, room - 1));
        }
    }

    fn leave_to_line(&mut self, grant: Grant) {
        // A call that has found a place is not rejected for the length of the line.
        let _ = self.join(u32::MAX);
        self.advance_line(|line, arrival| {
            line.grants.push((arrival, grant));
            line.cover(arrival, grant.0.remaining);
        });
    }

    fn take_from_line(&mut self, now_ms: u64) -> Option<Acquired> {
        loop {
            let (grant, sent_ms) = self.with_line(Line::take_grant)?;
            if self.places.has_expired(sent_ms, now_ms) {
                drop(self.places.roll_back(self.key.as_key(), Some(grant)));
            } else if let Ok(lease) = self.places.admit(self.key.as_key(), None, grant, Some(grant), sent_ms) {
                self.was_busy = None;
                return Some(Ok(lease));
            }
        }
    }

    fn pause(&mut self) {
        let now_ms = self.places.wide.steady_ms();
        let polled_ms = now_ms.saturating_sub(*self.polls_since_ms.get_or_insert(now_ms));
        let max_ms = (polled_ms / 10).clamp(SHORT_PAUSE_MS, LONG_PAUSE_MS);
        self.next_poll_ms = now_ms + self.places.ledger.pause_ms(max_ms, self.places.process);
    }

    fn finish(&self, acquired: Acquired) -> Acquired {
        self.places.wide.count(acquired.as_ref().map_or_else(|denial| denial, Lease::decision), self.was_busy);
        acquired
    }
}

impl Work<AcquireResult> for Acquire {
    fn poll(&mut self, waker: &Waker) -> Result<AcquireResult, Step<AcquireResult>> {
        let places = Arc::clone(&self.places);
        if places.is_inherited() {
            return Ok(Err(WaitError::Closed.into()));
        }
        // The waker is registered before anything is read, so that no release, close or clock step is missed.
        if self.is_queued {
            let mut waker = waker.clone();
            self.room = self.room.max(self.with_line(|line, arrival| line.register(arrival, &mut waker)));
        }
        if self.ends_ms.is_some() && places.wide.is_closed() {
            return Ok(Err(WaitError::Closed.into()));
        }
        let now_ms = places.now_ms();
        let Position { is_first, is_next, has_grant } = places.ledger.position(self.key.as_key(), self.turn);
        let left_ms = self.ends_ms.map_or(0, |ends_ms| ends_ms.saturating_sub(now_ms));
        // In a shared store a release does not cut the pause short, or this process would win every place back.
        let is_due = || places.is_in_memory || left_ms == 0 || places.wide.steady_ms() >= self.next_poll_ms;
        if self.check.is_some() || (is_next && !has_grant && is_due()) {
            match self.attempt(now_ms, waker).inspect_err(|_| self.let_next_check())? {
                Some(Err(denial)) if self.ends_ms.is_some() && denial.kind != Kind::ExceedsLimit => {
                    self.denial = denial
                }
                Some(acquired) => return Ok(Ok(self.finish(acquired))),
                None => return self.poll(waker),
            }
            self.with_line(Line::uncover);
            self.pause();
        }
        if self.is_queued
            && has_grant
            && let Some(acquired) = self.take_from_line(now_ms)
        {
            return Ok(Ok(self.finish(acquired)));
        }
        if left_ms == 0 {
            return Ok(Ok(self.finish(Err(Decision { timed_out: self.ends_ms.is_some(), ..self.denial }))));
        }
        if !self.is_queued {
            let joined = self.join(places.wide.settings().max_waiters);
            return joined.map_or_else(|error| Ok(Err(error.into())), |()| self.poll(waker));
        }
        // Time behind other waiters does not lengthen the pause, or a backlog would leave places idle.
        self.polls_since_ms = self.polls_since_ms.filter(|_| is_first);
        let needs_check = is_first || (is_next && !has_grant);
        let polls = needs_check && (!places.needs_no_grants() || self.denial.kind == Kind::Saturated);
        let pause_ms = polls.then(|| self.next_poll_ms.saturating_sub(places.wide.steady_ms()));
        Err(Step::Sleep(sooner(pause_ms, places.timer_ms(left_ms).filter(|_| self.ends_ms != Some(u64::MAX)))))
    }
}

impl Drop for Acquire {
    fn drop(&mut self) {
        if self.places.is_inherited() {
            mem::forget((self.check.take(), Arc::clone(&self.places)));
        } else if self.is_queued {
            let (unused, _waker) = self.advance_line(|line, arrival| line.leave(arrival, self.room));
            drop(self.places.roll_back(self.key.as_key(), unused.map(|(grant, _)| grant)));
        }
    }
}
