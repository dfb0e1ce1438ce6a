//! The connections between the processes: a FIFO queue for each direction, which is delivered at its own speed.

use crate::node::Message;
use crate::random::Random;
use std::collections::{BTreeMap, VecDeque};

const FULL_SPEED: u64 = 1_000;

/// What a process learns of one peer. Reports of the failure detector queue up with the messages, so none overtakes one.
#[derive(Debug, PartialEq)]
pub(super) enum Arrival {
    Open,
    Message(Message),
    Close,
    /// The peer was paused for so long that it is down.
    Timeout,
    /// The peer's port refuses connections.
    Exit,
}

/// Both maps are keyed by sender and receiver.
#[derive(Default)]
pub(super) struct Links {
    queues: BTreeMap<(usize, usize), VecDeque<Arrival>>,
    speeds: BTreeMap<(usize, usize), u64>,
}

impl Links {
    pub(super) fn push(&mut self, from: usize, to: usize, arrival: Arrival) {
        self.queues.entry((from, to)).or_default().push_back(arrival);
    }

    pub(super) fn send(&mut self, from: usize, to: usize, message: Message) {
        self.push(from, to, Arrival::Message(message));
    }

    pub(super) fn take_next(&mut self, from: usize, to: usize) -> Option<Arrival> {
        self.queues.get_mut(&(from, to))?.pop_front()
    }

    /// Returns the senders and receivers between which something is in flight.
    pub(super) fn busy(&self) -> Vec<(usize, usize)> {
        self.queues.iter().filter(|(_, queue)| !queue.is_empty()).map(|(ends, _)| *ends).collect()
    }

    /// Returns whether the peer has closed a connection, and the process has not noticed yet.
    pub(super) fn has_unseen_close(&self, at: usize, peer: usize) -> bool {
        self.queues.get(&(peer, at)).is_some_and(|queue| queue.contains(&Arrival::Close))
    }

    /// Closes a process's end of a connection. It reads nothing more, and the last messages that it sent may be lost.
    pub(super) fn close(&mut self, at: usize, peer: usize, random: &mut Random) {
        self.queues.entry((peer, at)).or_default().retain(|arrival| *arrival == Arrival::Exit);
        self.lose_last_messages(at, peer, random);
        self.push(at, peer, Arrival::Close);
    }

    /// Drops a random number of the newest messages in flight, which can be none.
    pub(super) fn lose_last_messages(&mut self, from: usize, to: usize, random: &mut Random) {
        let queue = self.queues.entry((from, to)).or_default();
        for _ in 0..random.below(queue.len() as u64 + 1) {
            if matches!(queue.back(), Some(Arrival::Message(_))) {
                queue.pop_back();
            }
        }
    }

    /// Opens a new connection, which each end sees after all that is in flight to it.
    pub(super) fn open(&mut self, at: usize, peer: usize) {
        self.push(at, peer, Arrival::Open);
        self.push(peer, at, Arrival::Open);
    }

    /// Drops what is in flight to a process that has exited.
    pub(super) fn drop_all_to(&mut self, at: usize) {
        self.queues.retain(|(_, to), _| *to != at);
    }

    /// Returns the weight with which the search delivers the next thing in this direction.
    pub(super) fn speed(&self, from: usize, to: usize) -> u64 {
        self.speeds.get(&(from, to)).copied().unwrap_or(FULL_SPEED)
    }

    pub(super) fn change_speed(&mut self, from: usize, to: usize, random: &mut Random) {
        self.speeds.insert((from, to), *random.pick(&[1, 10, FULL_SPEED, FULL_SPEED]));
    }
}
