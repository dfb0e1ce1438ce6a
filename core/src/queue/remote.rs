//! Waiters whose tries take a round trip.
//!
//! One try after the other would pass only a few calls a second. So waiters of equal cost and limits try together
//! until their key is denied. After a denial one tries alone, and its grant shows how many can follow. A grant is kept in
//! the queue until its waiter is the first one, or the first one takes it after a denial. A call over several limiters
//! must not hold permits while it sleeps, so it stays out of that: it gets its own grant at once, and no other.
//!
//! A waiter behind others sends nothing, and knows only the key's last denial. It may find out late that its timeout is
//! too short, and its retry time can be lower than the true wait.

use super::error::WaitError;
use super::joint::Joint;
use super::line::{Place, Queue, Turn, wake};
use super::state::{At, NEVER, State, Waiter};
use crate::decision::Decision;
use crate::key::AsKey;
use crate::view::Limits;
use alloc::boxed::Box;
use alloc::sync::Arc;
use core::mem;
use core::task::Waker;

/// The limits of a remote caller, and whether it rejects grants of the local fallback. A grant can pass only between
/// callers with the same terms.
pub(crate) type Terms = (Limits, bool);

/// The part of a waiter that only remote limiters use.
#[derive(Default)]
pub(super) struct Remote {
    cost: u32,
    terms: Terms,
    /// How many waiters can try after this one without waiting for its reply. Only the last one that tried has any.
    followers: u32,
    /// Whether its try is in flight, or was granted.
    has_tried: bool,
    /// Whether it has not had to wait for permits so far. Then it does not count for `max_waiters`.
    pub(super) is_passing: bool,
    grant: Option<Box<Decision>>,
    /// Whether it can receive the grant of another waiter, and pass on its own.
    shares_grants: bool,
    /// For the first waiter: set if the store did not answer the last try for its key. Those behind it send nothing.
    pub(super) was_busy: Option<bool>,
    /// `Some(false)` while it waits to be woken by the first waiter's denial, and `Some(true)` after that denial.
    pub(super) has_seen_denial: Option<bool>,
    /// For the first waiter: whether its denial has to wake a waiter behind it.
    pub(super) reports_denial: bool,
}

impl Remote {
    fn has_same_terms(&self, other: &Remote) -> bool {
        (self.cost, self.terms) == (other.cost, other.terms)
    }
}

impl Queue {
    /// Adds a caller before its first try; returns whether it may try at once.
    pub(super) fn join_early(
        self: &Arc<Queue>,
        key: impl AsKey,
        cost: u32,
        terms: Terms,
        deadline_ms: u64,
        joint: Option<&Joint>,
    ) -> (Place, bool) {
        let key = self.hash(key.as_key());
        let (at, may_try, unparked) = self.update(|state| {
            let (at, unparked) = state.push(key, deadline_ms, joint);
            let is_first = state.first(key) == Some(at);
            if let Some(remote) = state.remote(at) {
                (remote.cost, remote.terms, remote.is_passing) = (cost, terms, true);
                (remote.followers, remote.shares_grants) = (if is_first { u32::MAX } else { 0 }, joint.is_none());
                state.passing += 1;
            }
            (at, is_first || state.predecessor(at).is_some(), unparked)
        });
        wake(unparked);
        (Place { queue: Arc::clone(self), at, deadline_ms }, may_try)
    }
}

impl Place {
    /// Returns the caller's grant, or else what to do.
    pub(super) fn remote_turn(&self, now_ms: u64, waker: &Waker) -> Result<Decision, Turn> {
        let (at, is_late) = (self.at, now_ms > self.deadline_ms);
        let (turn, woken, _last) = self.queue.update(|state| {
            let promoted = state.resume(at);
            if let Some(grant) = state.receive(at, now_ms >= self.deadline_ms) {
                return (Ok(grant), [promoted, None], None);
            }
            let predecessor = state.predecessor(at);
            let (turn, last) = match predecessor {
                _ if is_late => (Turn::TimedOut, None),
                Some(_) => (Turn::Try, None),
                None => state.turn(at, self.deadline_ms, now_ms, waker),
            };
            let follower = if turn == Turn::Try { state.begin_try(at, predecessor) } else { None };
            (Err(turn), [promoted, follower], last)
        });
        wake(woken);
        turn
    }

    /// Notes whether the store was busy or had failed at the caller's try. `None` stands for a reply.
    pub(crate) fn note_try(&self, was_busy: Option<bool>) {
        self.queue.update(|state| {
            state.first(self.at.0).and_then(|first| state.remote(first)).map(|it| it.was_busy = was_busy)
        });
    }

    /// Returns what was noted for the last try of the caller's key.
    pub(crate) fn last_try(&self) -> Option<bool> {
        self.queue.update(|state| state.of_key(self.at.0).next()?.1.remote.was_busy)
    }

    /// Asks to be woken when the first waiter is denied. Returns false if that has happened already.
    pub(super) fn await_denial(&self) -> bool {
        let ask = |state: &mut State| {
            let first = state.first(self.at.0).filter(|_| state.claimant(self.at.0).is_none())?;
            state.remote(self.at).filter(|own| own.has_seen_denial != Some(true))?.has_seen_denial = Some(false);
            state.remote(first).map(|first| first.reports_denial = true)
        };
        self.queue.update(ask).is_some()
    }

    /// Notes that the caller's try was granted.
    pub(super) fn keep_grant(&self, grant: Decision) {
        let receiver = self.queue.update(|state| {
            state.remote(self.at)?.grant = Some(Box::new(grant));
            state.grants += 1;
            state.wake_receiver(self.at)
        });
        wake([receiver, None]);
    }

    /// Records that the caller's try was denied. Returns whether it is the first waiter of its key.
    pub(super) fn end_try(&self) -> bool {
        self.queue.update(|state| {
            state.end_try(self.at);
            state.first(self.at.0) == Some(self.at)
        })
    }

    /// Removes the grant of a caller that is about to leave. The next one may receive the others.
    pub(super) fn take_kept_grant(&self) -> Option<Decision> {
        let (grant, receiver) = self.queue.update(|state| {
            state.remote(self.at)?.shares_grants = false;
            Some((state.take_grant(self.at), state.wake_receiver(self.at)))
        })?;
        wake([receiver, None]);
        grant
    }

    /// Notes that the caller has to wait for permits.
    pub(super) fn count_as_waiter(&self, max_waiters: u32) -> Result<(), WaitError> {
        self.queue.update(|state| {
            let room = state.require_room(max_waiters);
            if let Some(remote) = state.remote(self.at).filter(|remote| remote.is_passing) {
                room?;
                remote.is_passing = false;
                state.passing -= 1;
            }
            Ok(())
        })
    }
}

impl State {
    fn remote(&mut self, at: At) -> Option<&mut Remote> {
        self.waiters.get_mut(&at).map(|waiter| &mut waiter.remote)
    }

    /// Returns the next waiter of the same key.
    fn behind(&self, at: At) -> Option<At> {
        self.waiters.range((at.0, at.1 + 1)..).next().map(|(next, _)| *next).filter(|next| next.0 == at.0)
    }

    /// Returns the waiter in front, if this one can try without waiting for its reply.
    fn predecessor(&self, at: At) -> Option<At> {
        let (before, predecessor) = self.waiters.range(..at).next_back().filter(|(before, _)| before.0 == at.0)?;
        let (predecessor, own) = (&predecessor.remote, &self.waiters.get(&at)?.remote);
        let (_, first) = self.of_key(at.0).next()?;
        let is_denied = first.was_denied || !first.remote.has_tried;
        let follows = predecessor.has_tried && predecessor.followers > 0 && predecessor.has_same_terms(own);
        (follows && !own.has_tried && !is_denied).then_some(*before)
    }

    /// Returns the waker of the next waiter, if that one can follow.
    fn begin_try(&mut self, at: At, predecessor: Option<At>) -> Option<Waker> {
        let followers = predecessor
            .and_then(|predecessor| self.remote(predecessor))
            .map(|predecessor| mem::take(&mut predecessor.followers) - 1);
        let waiter = self.waiters.get_mut(&at)?;
        (waiter.try_at_ms, waiter.remote.has_tried) = (NEVER, true);
        waiter.remote.followers = followers.unwrap_or(waiter.remote.followers);
        let next = self.behind(at).filter(|next| self.predecessor(*next).is_some())?;
        self.waiters.get_mut(&next)?.waker.take()
    }

    pub(super) fn end_try(&mut self, at: At) {
        if let Some(remote) = self.remote(at) {
            (remote.has_tried, remote.followers) = (false, 0);
        }
    }

    fn take_grant(&mut self, at: At) -> Option<Decision> {
        let grant = self.remote(at)?.grant.take()?;
        self.grants -= 1;
        Some(*grant)
    }

    /// Returns the waiters of a key that share their grants. The first of them is the receiver.
    fn sharing(&self, key: u64) -> impl Iterator<Item = (&At, &Waiter)> {
        self.of_key(key).filter(|(_, waiter)| waiter.remote.shares_grants)
    }

    /// Returns the waker of the receiver of the caller's key, unless the reply to its own try will wake it.
    fn wake_receiver(&mut self, caller: At) -> Option<Waker> {
        if self.grants == 0 {
            return None;
        }
        let receiver = *self.sharing(caller.0).next().filter(|(at, _)| **at != caller)?.0;
        let Waiter { remote, waker, .. } = self.waiters.get_mut(&receiver)?;
        waker.take_if(|_| !remote.has_tried || remote.grant.is_some())
    }

    /// Returns the oldest grant of a key to its receiver. Another waiter gets its own when its timeout ends.
    fn receive(&mut self, at: At, is_at_timeout: bool) -> Option<Decision> {
        if self.grants == 0 {
            return None;
        }
        let own = &self.waiters.get(&at)?.remote;
        let owner = if own.shares_grants && self.sharing(at.0).next().is_some_and(|(first, _)| *first == at) {
            let mut equal = self.sharing(at.0).take_while(|(_, other)| other.remote.has_same_terms(own));
            *equal.find(|(_, other)| other.remote.grant.is_some())?.0
        } else {
            (!own.shares_grants || is_at_timeout).then_some(at)?
        };
        let grant = self.take_grant(owner)?;
        if owner != at {
            self.end_try(owner);
        }
        let next = self.behind(at).filter(|_| self.first(at.0) == Some(at));
        if let Some(next) = next.and_then(|next| self.remote(next)).filter(|next| !next.has_tried) {
            next.followers = (grant.remaining / next.cost.max(1)).saturating_sub(1);
        }
        Some(grant)
    }
}
