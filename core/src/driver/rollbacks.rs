//! The rollbacks of an overloaded server's late grants, paced by their replies.
//!
//! A late grant and its rollback cost a server twice what a check does. Sent at once, the rollbacks would make the next
//! checks late too, and an overload would outlast its cause.

use super::in_flight::OnFreed;
use super::load::Load;
use super::mode::Mode;
use super::query::Query;
use super::request::Started;
use super::supervisor::Supervisor;
use crate::key::{AsKey, OwnedKey};
use crate::sync::Lock;
use alloc::collections::VecDeque;
use alloc::sync::{Arc, Weak};

/// Bounds the memory. Further rollbacks push the oldest ones out to the server.
const MAX_QUEUED: usize = 100_000;
/// The queue stalls if the event loop of its tasks stops. After this time a rollback might free the permits of later calls.
const MAX_AGE_MS: u64 = 120_000;

pub(super) struct Rollback {
    pub(super) supervisor: Arc<Supervisor>,
    pub(super) query: Query<OwnedKey>,
    pub(super) at_ms: Option<u64>,
    pub(super) mode: Mode,
    /// When the grant arrived.
    pub(super) since_ms: u64,
    pub(super) on_freed: Option<OnFreed>,
    /// The number of the check's ticket, if the limit's late grants have a hold for it.
    pub(super) held_ticket: Option<u64>,
}

impl Rollback {
    fn has_expired(&self) -> bool {
        self.supervisor.steady_ms() >= self.since_ms + MAX_AGE_MS
    }

    /// Starts the request. A background task reads its reply once the result is dropped.
    pub(super) fn send(self) -> Started {
        let mut started = self.supervisor.start_request(self.query.map(OwnedKey::as_key), self.at_ms, self.mode);
        if let (Started::Sent(request), Some(on_freed)) = (&mut started, self.on_freed) {
            request.notify_when_freed(on_freed);
        }
        if let Some(ticket) = self.held_ticket {
            self.supervisor.limit.late_grants.arrive(ticket, None);
        }
        started
    }
}

/// The rollbacks for one server. While any is queued another is in flight, whose background task sends the next.
#[derive(Default)]
pub(super) struct Rollbacks(Lock<State>);

#[derive(Default)]
struct State {
    queued: VecDeque<Rollback>,
    /// The numbers of their requests, oldest first.
    in_flight: VecDeque<u64>,
    max_in_flight: usize,
    /// Alive while a thread is sending them. A request can end at once, and must not send the next one recursively.
    sender: Weak<()>,
}

impl Rollbacks {
    pub(super) fn add(&self, rollback: Rollback, load: &Load) {
        self.0.lock().queued.push_back(rollback);
        self.send_while_room(load);
    }

    pub(super) fn clear(&self) {
        // Dropped without the lock, because each may be the last owner of a handle.
        let _queued = core::mem::take(&mut self.0.lock().queued);
    }

    pub(super) fn has_queued(&self) -> bool {
        self.0.lock().queued.back().is_some_and(|newest| !newest.has_expired())
    }

    /// Records the end of a rollback's request, with or without a reply.
    pub(super) fn ended(&self, number: u64, load: &Load) {
        let mut state = self.0.lock();
        let Ok(index) = state.in_flight.binary_search(&number) else { return };
        state.in_flight.remove(index);
        drop(state);
        self.send_while_room(load);
    }

    fn send(&self, rollback: Rollback, load: &Load) {
        if rollback.has_expired() {
            return;
        }
        // If its key has moved to another server, its end is not reported here.
        if let Started::Sent(request) = rollback.send()
            && let Some(number) = request.number_in(load)
        {
            self.0.lock().in_flight.push_back(number);
        }
    }

    fn send_while_room(&self, load: &Load) {
        let mut state = self.0.lock();
        if state.sender.strong_count() > 0 {
            return;
        }
        // Unlike a flag, this also ends if a user's store panics.
        let sending = Arc::new(());
        state.sender = Arc::downgrade(&sending);
        state.update(load);
        while let Some(rollback) = state.take_next() {
            drop(state);
            self.send(rollback, load);
            state = self.0.lock();
        }
        drop(sending);
        if state.in_flight.is_empty() {
            *state = State::default();
        }
    }
}

impl State {
    fn update(&mut self, load: &Load) {
        let Some(Rollback { supervisor, .. }) = self.queued.front() else { return };
        // One more for each reply doubles it in a round trip.
        let if_idle = self.max_in_flight + 1;
        self.max_in_flight = load.cleanup_share(if_idle, supervisor.settings.deadline_ms, supervisor.steady_ms());
        // One that was overtaken may be lost, and must not hold up the others.
        let answered = load.answered();
        while self.in_flight.front().is_some_and(|number| *number <= answered) {
            self.in_flight.pop_front();
        }
    }

    fn take_next(&mut self) -> Option<Rollback> {
        let has_room = self.in_flight.len() < self.max_in_flight || self.queued.len() > MAX_QUEUED;
        if has_room { self.queued.pop_front() } else { None }
    }
}
