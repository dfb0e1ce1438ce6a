//! The failure detector of the simulated processes.

use super::{Event, Network, pair};
use crate::node::Evidence;

/// After this time a process that does not answer is reported as down.
const DETECTION_MS: u64 = 900;

impl Network {
    /// Closes silent links. Connects and pings processes that reach each other.
    pub(super) fn supervise(&mut self) {
        self.count_splits();
        let alive = self.alive();
        for (index, &a) in alive.iter().enumerate() {
            for &b in &alive[..index] {
                if self.reaches(a, b) {
                    self.silent_since_ms.remove(&(a, b));
                    self.silent_since_ms.remove(&(b, a));
                    self.connect(a, b);
                    self.ping(a, b);
                    self.ping(b, a);
                } else {
                    self.suspect(a, b);
                    self.suspect(b, a);
                }
            }
        }
    }

    /// A process can ping only once its own end of the link is open.
    fn ping(&mut self, from: usize, to: usize) {
        if self.processes[from].links.contains_key(&to) {
            self.contact(from, to);
        }
    }

    /// Records that a frame has arrived, if the receiver has a link for it.
    pub(super) fn contact(&mut self, from: usize, to: usize) {
        if self.processes[to].links.contains_key(&from) {
            let id = self.processes[from].node.id;
            self.processes[to].node.note(id, Evidence::Contact);
            self.contacts.insert((from, to));
        }
    }

    /// Runs a process's timeout for a peer that it does not reach. That of a paused process starts when it resumes.
    fn suspect(&mut self, process: usize, other: usize) {
        let id = self.processes[other].node.id;
        let is_member = self.processes[process].node.peers.is_up(id);
        if !self.runs(process) || !(is_member || self.links.contains_key(&pair(process, other))) {
            self.silent_since_ms.remove(&(process, other));
        } else if self.now_ms - *self.silent_since_ms.entry((process, other)).or_insert(self.now_ms) >= DETECTION_MS {
            self.disconnect(process, other);
            self.schedule(10, Event::Down(process, other));
        }
    }
}
