//! A waiting call's position in its line. Dropping it leaves the line.

use super::grants::Grant;
use super::lease::Lease;
use super::line::WaitingLine;
use super::view::{AttemptOutcome, View};
use crate::key::{AsKey, KeyRef, OwnedKey};
use crate::queue::error::WaitError;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;
use core::task::Waker;

pub(super) struct Waiter {
    pub(super) view: Arc<View>,
    key: OwnedKey,
    pub(super) arrival: u64,
    membership: Membership,
    /// The free places that the store last reported to this call, or to the waiters before it.
    room: u32,
    was_denied: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Membership {
    Outside,
    /// It is in line, but cannot be woken yet.
    Joined,
    Registered,
}

impl Waiter {
    pub(super) fn new(view: &Arc<View>, key: KeyRef<'_>) -> Waiter {
        Waiter {
            view: Arc::clone(view),
            key: OwnedKey::new(key),
            arrival: view.ledger().next_arrival(),
            membership: Membership::Outside,
            room: 0,
            was_denied: false,
        }
    }

    pub(super) fn key(&self) -> KeyRef<'_> {
        self.key.as_key()
    }

    /// Joins the line, unless it is in it already.
    pub(super) fn join(&mut self) -> Result<(), WaitError> {
        let max_waiters = self.view.store().wide.settings().max_waiters;
        self.join_below(max_waiters as usize).ok_or(WaitError::TooManyWaiters { max_waiters })
    }

    fn join_below(&mut self, max_waiters: usize) -> bool {
        if self.membership == Membership::Outside {
            let join = |line: &mut WaitingLine, waiters| (waiters < max_waiters).then(|| line.join(self.arrival));
            if self.view.ledger().rows.with_line(self.key(), self.view.limit, join).is_none() {
                return false;
            }
            self.membership = Membership::Joined;
        }
        true
    }

    /// Has the line wake this call, if it is in line.
    pub(super) fn register(&mut self, waker: &Waker) {
        if self.membership != Membership::Outside {
            let mut waker = waker.clone();
            self.room = self.room.max(self.with_line(|line, arrival| line.register(arrival, &mut waker)));
            self.membership = Membership::Registered;
        }
    }

    pub(super) fn is_registered(&self) -> bool {
        self.membership == Membership::Registered
    }

    pub(super) fn is_first(&self) -> bool {
        self.view.ledger().rows.position(self.key(), self.view.limit, self.arrival).is_first
    }

    /// Returns whether it is this call's turn to ask the store.
    pub(super) fn may_try(&self, has_time: bool) -> bool {
        let position = self.view.ledger().rows.position(self.key(), self.view.limit, self.arrival);
        (position.is_next || (position.is_in_outage && !has_time)) && !position.has_grant
    }

    /// Returns, once, from which steady time a place that this process has released may be taken again.
    pub(super) fn take_own_release(&self) -> Option<u64> {
        self.with_line(|line, _| line.free_at_ms.take())
    }

    /// Lets the next waiter try during this one's attempt, if the store has room for both. Otherwise a line would get one
    /// place per round trip, and never drain while calls arrive faster than that.
    pub(super) fn let_next_try(&mut self) {
        if let room @ 2.. = mem::take(&mut self.room) {
            self.advance_line(|line, arrival| line.cover(arrival, room - 1));
        }
    }

    /// Records what an attempt has shown about the store, for this call and those behind it.
    pub(super) fn observe(&mut self, outcome: &AttemptOutcome) {
        self.room = if let AttemptOutcome::Granted(grant) = outcome { grant.decision.remaining } else { 0 };
        self.was_denied |= matches!(outcome, AttemptOutcome::Denied(_));
        let (ledger, now_ms) = (self.view.ledger(), self.view.store().steady_ms());
        let outage_began_ms = ledger.outage.began_ms().unwrap_or(now_ms);
        self.with_line(|line, _| match outcome {
            AttemptOutcome::NoStore => {}
            AttemptOutcome::Failed(failure) if failure.is_temporary() => {}
            AttemptOutcome::Failed(_) => line.outage_began_ms = line.outage_began_ms.or(Some(outage_began_ms)),
            AttemptOutcome::Granted(_) => line.outage_began_ms = None,
            AttemptOutcome::Denied(_) => line.deny_all(),
        });
    }

    /// Returns whether the store has denied this call, or another one while this one was in line.
    pub(super) fn was_denied(&self) -> bool {
        self.was_denied || self.with_line(|line, arrival| line.was_denied(arrival))
    }

    /// Returns for how long the store has failed. The line knows best, because other keys may be on servers that work.
    pub(super) fn outage_ms(&self) -> u64 {
        let began_ms = self.with_line(|line, _| line.outage_began_ms).or(self.view.ledger().outage.began_ms());
        began_ms.map_or(0, |began_ms| self.view.store().steady_ms().saturating_sub(began_ms))
    }

    /// Stops the waiters behind this one from trying.
    pub(super) fn found_no_room(&mut self) {
        self.room = 0;
        self.with_line(WaitingLine::uncover);
    }

    /// Leaves a grant that has arrived out of turn to the first waiter.
    pub(super) fn leave_to_line(&mut self, grant: Grant) {
        // A call that has found a place is not rejected for the length of the line.
        self.join_below(usize::MAX);
        self.room = 0;
        self.advance_line(|line, arrival| {
            line.grants.push((arrival, grant));
            line.cover(arrival, grant.decision.remaining);
        });
    }

    /// Turns a grant of the line into a lease, if this call is the first.
    pub(super) fn take_grant(&self) -> Option<Lease> {
        while let Some(grant) = self.with_line(WaitingLine::take_grant) {
            if self.view.store().has_expired(grant.sent_ms, self.view.store().now_ms()) {
                self.view.releaser().discard(self.key(), grant.stored);
            } else if let Ok(lease) = self.view.admit(self.key(), grant) {
                return Some(lease);
            }
        }
        None
    }

    fn with_line<T>(&self, run: impl FnOnce(&mut WaitingLine, u64) -> T) -> T {
        self.view.ledger().rows.with_line(self.key(), self.view.limit, |line, _| run(line, self.arrival))
    }

    /// Changes the line, and wakes those at its front.
    fn advance_line<T>(&self, run: impl FnOnce(&mut WaitingLine, u64) -> T) -> T {
        let (result, front) = self.with_line(|line, arrival| (run(line, arrival), Vec::from_iter(line.front())));
        front.into_iter().for_each(Waker::wake);
        result
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        if self.view.store().is_inherited() {
            mem::forget(Arc::clone(&self.view));
        } else if self.membership != Membership::Outside {
            let (unused, _waker) = self.advance_line(|line, arrival| line.leave(arrival, self.room));
            if let Some(grant) = unused {
                self.view.releaser().discard(self.key(), grant.stored);
            }
        }
    }
}
