//! The rollbacks of late grants, paced by their replies.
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
use crate::queue::Hold;
use crate::sync::{AtomicU64, Lock, Ordering};
use alloc::collections::VecDeque;
use alloc::sync::Arc;
use core::mem;

/// Bounds the memory. Further rollbacks push the oldest ones out to the server.
const MAX_QUEUED: usize = 100_000;

pub(super) struct Rollback {
    pub(super) supervisor: Arc<Supervisor>,
    pub(super) query: Query<OwnedKey>,
    pub(super) at_ms: Option<u64>,
    pub(super) mode: Mode,
    pub(super) on_freed: Option<OnFreed>,
    /// Keeps the grant provisional until it is sent.
    pub(super) _hold: Option<Hold>,
}

impl Rollback {
    /// Starts the request. A background task reads its reply once the result is dropped.
    pub(super) fn send(self) -> Started {
        let mut started = self.supervisor.start_request(self.query.map(OwnedKey::as_key), self.at_ms, self.mode);
        if let (Started::Sent(request), Some(on_freed)) = (&mut started, self.on_freed) {
            request.notify_when_freed(on_freed);
        }
        started
    }
}

/// The rollbacks for one server. While any is queued another is in flight, so the queue drains without a timer.
#[derive(Default)]
pub(super) struct Rollbacks {
    state: Lock<State>,
    /// 1 while any is queued or in flight. It is read without the lock.
    is_active: AtomicU64,
}

#[derive(Default)]
struct State {
    queued: VecDeque<Rollback>,
    /// The numbers of their requests, oldest first.
    in_flight: VecDeque<u64>,
    max_in_flight: usize,
    /// Whether a thread is sending them. A request can end at once, and must not send the next one recursively.
    is_sending: bool,
}

impl Rollbacks {
    /// Queues a rollback. [`request_ended`](Rollbacks::request_ended) must follow.
    pub(super) fn add(&self, rollback: Rollback) {
        let mut state = self.state.lock();
        state.queued.push_back(rollback);
        self.is_active.store(1, Ordering::Relaxed);
    }

    pub(super) fn has_queued(&self) -> bool {
        !self.state.lock().queued.is_empty()
    }

    /// Records the end of any request to the server, and sends the rollbacks that have room then.
    pub(super) fn request_ended(&self, number: u64, load: &Load) {
        if self.is_active.load(Ordering::Relaxed) == 0 {
            return;
        }
        let mut state = self.state.lock();
        if let Ok(index) = state.in_flight.binary_search(&number) {
            state.in_flight.remove(index);
        }
        if mem::replace(&mut state.is_sending, true) {
            return;
        }
        while let Some(rollback) = state.take_next(load) {
            drop(state);
            if let Started::Sent(request) = rollback.send() {
                self.state.lock().in_flight.extend(request.number());
            }
            state = self.state.lock();
        }
        state.is_sending = false;
        if state.in_flight.is_empty() {
            *state = State::default();
            self.is_active.store(0, Ordering::Relaxed);
        }
    }
}

impl State {
    fn take_next(&mut self, load: &Load) -> Option<Rollback> {
        // One that was overtaken may be lost, and must not hold up the others.
        let answered = load.answered();
        while self.in_flight.front().is_some_and(|number| *number <= answered) {
            self.in_flight.pop_front();
        }
        let supervisor = &self.queued.front()?.supervisor;
        let now_ms = supervisor.steady_ms();
        let share = load.cleanup_share(supervisor.settings.deadline_ms, now_ms);
        // The share dwindles if little else goes to a distant server, so it falls only for the sake of checks.
        if share > self.max_in_flight || load.is_shedding(None, now_ms) {
            self.max_in_flight = share;
        }
        let has_room = self.in_flight.len() < self.max_in_flight || self.queued.len() > MAX_QUEUED;
        if has_room { self.queued.pop_front() } else { None }
    }
}
