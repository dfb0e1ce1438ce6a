//! The callers of the simulated processes.

use super::{DEADLINE_MS, Event, Network};
use crate::call::{Action, ClusterCall, Limit, Operation, Reply, StoredKey};
use crate::node::{CallId, Input, Mode};

pub(crate) fn stored(key: u8) -> StoredKey {
    StoredKey::new(ratelimit_core::KeyRef::plain(&[key]))
}

impl Network {
    pub(super) fn call(&mut self, process: usize) {
        if !self.processes[process].is_alive || self.processes[process].node.is_leaving {
            return;
        }
        if !self.processes[process].is_paused {
            let at = usize::try_from(self.random.below(self.limits.len() as u64)).unwrap();
            let key = u8::try_from(self.random.below(4)).unwrap();
            self.number += 1;
            let id = self.number;
            self.calls.insert(id, (at, key));
            self.places.insert(id, (at, key));
            // Without faults every call has to be answered, even if messages are slow.
            let deadline_ms = if self.now_ms < self.quiet_from_ms { DEADLINE_MS } else { 20 * DEADLINE_MS };
            self.schedule(deadline_ms, Event::Deadline(process, id));
            // Some calls are of a view with a lower limit. The last limit is a bucket, which has no views.
            let limits: &[u64] = if at + 1 < self.limits.len() && self.random.one_in(4) { &[5] } else { &[] };
            self.ask(process, id, (at, key), limits, Action::Take { cost: 1 });
        }
        let after_ms = 10 + self.random.below(140);
        self.schedule(after_ms, Event::Call(process));
    }

    fn ask(&mut self, process: usize, id: CallId, (at, key): (usize, u8), limits: &[u64], action: Action) {
        let operation = Operation::new(stored(key), limits, action);
        let call = ClusterCall { limit: self.limits[at].clone(), now_ms: None, operation };
        self.input(process, Input::Call(id, call, u64::MAX));
    }

    /// Lets any process do something with a key, and waits for that.
    pub(crate) fn act(&mut self, place: (usize, u8), action: Action) {
        let alive = self.alive();
        let process = *self.random.pick(&alive);
        self.number += 1;
        self.ask(process, self.number, place, &[], action);
        self.run_until(self.now_ms + 300);
    }

    /// Lets a process call, and runs until it has the reply.
    pub(crate) fn await_reply(&mut self, process: usize, limit: usize, operation: Operation) -> Reply {
        self.trace(format_args!("process {process} awaits {operation:?} of limit {limit}"));
        self.number += 1;
        self.awaited = (self.number, None);
        let call = ClusterCall { limit: self.limits[limit].clone(), now_ms: None, operation };
        self.input(process, Input::Call(self.number, call, u64::MAX));
        let end_ms = self.now_ms + 10_000;
        while self.awaited.1.is_none() && self.now_ms < end_ms {
            self.run_until(self.now_ms + 1);
        }
        self.awaited.1.take().expect("the call gets a reply")
    }

    pub(super) fn undo_grant(&mut self, from: usize, limit: &Limit, key: &StoredKey) {
        let is_same = |(at, number): (usize, u8)| self.limits[at] == *limit && stored(number) == *key;
        if let Some(at) = self.open_grants.iter().position(|(to, ask)| *to == from && is_same(self.places[ask])) {
            self.open_grants.remove(at);
        }
    }

    /// Returns the permits that went down with a crashed process. The leader cannot know that no caller got them.
    pub(crate) fn stranded(&self, place: (usize, u8)) -> u32 {
        let has_crashed = |at: usize| !self.processes[at].is_alive && self.processes[at].node.mode != Mode::Left;
        self.open_grants.iter().map(|(to, ask)| u32::from(has_crashed(*to) && self.places[ask] == place)).sum()
    }

    pub(super) fn reply(&mut self, id: CallId, reply: &Reply) {
        self.replies.push((self.now_ms, reply.clone()));
        if self.awaited.0 == id {
            self.awaited.1 = Some(reply.clone());
        }
        let call = self.calls.remove(&id);
        if let (Some(call), Reply::Decision(decision)) = (call, reply)
            && decision.is_allowed()
        {
            *self.received.entry(call).or_default() += 1;
            self.open_grants.retain(|(_, ask)| *ask != id);
            self.trace(format_args!("permit for {call:?}, {} remain", decision.remaining));
        }
    }
}
