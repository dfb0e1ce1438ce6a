//! The calls that wait for a key under one limit. Each limit has its own line, so that a low one holds up no higher one.
//!
//! Several waiters can have a check in flight, and the store can grant any of them. So grants belong to the line, and
//! only its first waiter takes one.

use super::grants::Grant;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;
use core::task::Waker;

/// Waiters are identified by their number of arrival.
#[derive(Default)]
pub(super) struct WaitingLine {
    waiters: BTreeMap<u64, Waiter>,
    /// The grants that arrived out of turn, each with the waiter that received it.
    pub(super) grants: Vec<(u64, Grant)>,
    /// Set when this process releases a place: the steady time at which the next waiter asks for it.
    pub(super) free_at_ms: Option<u64>,
    /// Since when attempts for this key have failed.
    pub(super) outage_began_ms: Option<u64>,
    /// The last waiter that was in line when the store denied one of them.
    last_denied: Option<u64>,
}

struct Waiter {
    waker: Waker,
    /// The free places that the waiter before it has left, since its last poll.
    room: u32,
    /// Whether it has a grant or expects one, so that the next waiter may check.
    is_covered: bool,
}

#[derive(Clone, Copy)]
pub(super) struct Position {
    pub(super) is_first: bool,
    /// All earlier waiters are covered.
    pub(super) is_next: bool,
    pub(super) has_grant: bool,
    /// The line waits for a store that has failed. A call without time left does not wait with it.
    pub(super) is_in_outage: bool,
}

impl WaitingLine {
    pub(super) fn len(&self) -> usize {
        self.waiters.len()
    }

    fn is_first(&self, arrival: u64) -> bool {
        self.waiters.keys().next().is_none_or(|first| *first >= arrival)
    }

    /// Returns whether a call may take one of `room` places that no store has granted.
    pub(super) fn leaves_place(&self, arrival: u64, room: u32) -> bool {
        // In an outage the earlier waiters leave their places unused for a while, so a call may take one beyond those.
        let turns = if self.outage_began_ms.is_some() { room as usize } else { 1 };
        self.waiters.range(..arrival).take(turns).count() < turns
    }

    pub(super) fn position(&self, arrival: u64) -> Position {
        let is_first = self.is_first(arrival);
        let is_next = self.waiters.range(..arrival).all(|(_, waiter)| waiter.is_covered);
        let has_grant = self.grants.iter().any(|(owner, _)| is_first || *owner == arrival);
        Position { is_first, is_next, has_grant, is_in_outage: self.outage_began_ms.is_some() }
    }

    pub(super) fn join(&mut self, arrival: u64) {
        self.waiters.insert(arrival, Waiter { waker: Waker::noop().clone(), room: 0, is_covered: false });
    }

    /// Swaps a waiter's waker, and returns the room that it was left.
    pub(super) fn register(&mut self, arrival: u64, waker: &mut Waker) -> u32 {
        let Some(waiter) = self.waiters.get_mut(&arrival) else { return 0 };
        mem::swap(&mut waiter.waker, waker);
        mem::take(&mut waiter.room)
    }

    /// Lets the next waiter check, and tells it that the store has `room` free places. A covered waiter reports nothing,
    /// because its number would include the places that those after it are taking.
    pub(super) fn cover(&mut self, arrival: u64, room: u32) {
        let mut waiters = self.waiters.range_mut(arrival..).map(|(_, waiter)| waiter);
        if waiters.next().is_some_and(|own| !mem::replace(&mut own.is_covered, true))
            && let Some(next) = waiters.find(|waiter| !waiter.is_covered)
        {
            next.room = next.room.max(room);
        }
    }

    /// Records that the store works, and has no room.
    pub(super) fn deny_all(&mut self) {
        self.outage_began_ms = None;
        self.last_denied = self.waiters.keys().next_back().copied();
    }

    pub(super) fn was_denied(&self, arrival: u64) -> bool {
        self.last_denied >= Some(arrival)
    }

    pub(super) fn uncover(&mut self, arrival: u64) {
        self.waiters.entry(arrival).and_modify(|waiter| waiter.is_covered = false);
    }

    /// Gives the first waiter its own grant, or else that of the last waiter that has one.
    pub(super) fn take_grant(&mut self, arrival: u64) -> Option<Grant> {
        let owners = self.is_first(arrival).then_some(&self.grants)?.iter().map(|(owner, _)| *owner);
        let owner = owners.max_by_key(|owner| (*owner == arrival, *owner))?;
        self.uncover(owner);
        self.remove_grant(owner)
    }

    /// Removes a waiter, and returns its unused grant and its waker.
    pub(super) fn leave(&mut self, arrival: u64, room: u32) -> (Option<Grant>, Option<Waker>) {
        self.cover(arrival, room);
        (self.remove_grant(arrival), self.waiters.remove(&arrival).map(|waiter| waiter.waker))
    }

    fn remove_grant(&mut self, arrival: u64) -> Option<Grant> {
        let index = self.grants.iter().position(|(owner, _)| *owner == arrival)?;
        Some(self.grants.swap_remove(index).1)
    }

    /// Returns the wakers of those that can proceed: the first waiter, and the next one to check.
    pub(super) fn front(&self) -> impl Iterator<Item = Waker> {
        let first = self.waiters.values().next().filter(|first| first.is_covered);
        first.into_iter().chain(self.waiters.values().find(|waiter| !waiter.is_covered)).map(|it| it.waker.clone())
    }

    pub(super) fn wakers(&self) -> impl Iterator<Item = Waker> {
        self.waiters.values().map(|waiter| waiter.waker.clone())
    }
}
