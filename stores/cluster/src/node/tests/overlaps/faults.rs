//! The events for which the guarantees allow no extra permit. Any of them can begin while others are in progress.

use super::links::Arrival;
use super::{World, id, pick_weighted};
use crate::node::{Input, Mode, Node, PAUSE_MS};

const MAX_RUNNING: usize = 4;
const MAX_STARTS: usize = 6;

#[derive(Clone, Copy)]
enum Fault {
    Start,
    Leave,
    BreakConnection,
    Crash,
    Pause,
}

const WEIGHTS: [(Fault, u64); 5] =
    [(Fault::Start, 2), (Fault::Leave, 4), (Fault::BreakConnection, 3), (Fault::Crash, 1), (Fault::Pause, 1)];

impl World {
    /// Lets a random fault happen to a process, unless the guarantees would then allow extra permits.
    pub(super) fn try_fault(&mut self, at: usize) {
        let is_leaving = self.nodes[at].is_leaving;
        match pick_weighted(&mut self.random, &WEIGHTS) {
            Fault::Start if self.running.len() < MAX_RUNNING && self.nodes.len() < MAX_STARTS => _ = self.start(),
            Fault::Leave if !is_leaving && self.may_exit(at) => self.leave(at),
            Fault::BreakConnection => self.break_connection(at),
            Fault::Crash if !self.counts_as_leader(at) && self.may_exit(at) => self.crash(at),
            Fault::Pause if !is_leaving && !self.counts_as_leader(at) => self.pause(at),
            _ => {}
        }
    }

    fn counts_as_leader(&self, at: usize) -> bool {
        self.nodes[at].mode == Mode::Leading || self.former_leaders.contains(&at)
    }

    fn may_exit(&self, at: usize) -> bool {
        let one_stays = self.others(at).into_iter().any(|other| !self.nodes[other].is_leaving);
        if self.config.aims_at_transfers && !self.counts_as_leader(at) {
            return one_stays && self.running_nodes().any(|node| node.mode == Mode::Leading && node.is_fetching());
        }
        one_stays
    }

    /// Starts a process, and returns it.
    pub(super) fn start(&mut self) -> usize {
        // With 1 byte, each slice has one key. With 60 or 150, a book outgrows its slice during the run.
        let sizes: &[usize] =
            if self.config.aims_at_transfers { &[1, 1, 1, usize::MAX] } else { &[1, 60, 150, usize::MAX, usize::MAX] };
        let slice_bytes = *self.random.pick(sizes);
        let at = self.nodes.len();
        self.trace(format_args!("{at} starts, with slices of {slice_bytes} bytes"));
        self.nodes.push(Node { slice_bytes, ..Node::new(id(at), 100, self.now) });
        self.discovering.insert(at, self.running.clone());
        self.running.insert(at);
        for peer in self.others(at) {
            self.links.open(at, peer);
            self.step(at, Input::Up(id(peer)));
            self.step(peer, Input::Up(id(at)));
        }
        at
    }

    fn leave(&mut self, at: usize) {
        if self.nodes[at].mode == Mode::Leading {
            self.former_leaders.insert(at);
        }
        self.step(at, Input::Leave);
    }

    /// Breaks a connection. The process notices at once, and its peer at any later time.
    fn break_connection(&mut self, at: usize) {
        let peer = self.any_process();
        if self.can_send(at, peer) {
            self.links.close(at, peer, &mut self.random);
            self.links.open(at, peer);
            self.step(at, Input::Closed(id(peer)));
        }
    }

    fn crash(&mut self, at: usize) {
        for peer in self.others(at) {
            self.links.lose_last_messages(at, peer, &mut self.random);
        }
        self.trace(format_args!("{at} crashes"));
        self.exit(at);
    }

    /// Ends a process. Its peers learn of that after the messages in flight.
    pub(super) fn exit(&mut self, at: usize) {
        self.running.remove(&at);
        self.discovering.remove(&at);
        self.callers.abandon_calls(at);
        self.links.drop_all_to(at);
        for peer in self.others(at) {
            self.links.push(at, peer, Arrival::Close);
            self.links.push(at, peer, Arrival::Exit);
        }
    }

    /// Lets a process resume from a pause, as the network layer does: it closes its connections and repeats discovery.
    /// The length of the pause is the time that its new connections take to open.
    fn pause(&mut self, at: usize) {
        let times_out = self.random.one_in(2);
        self.trace(format_args!("{at} is paused{}", if times_out { ", and its peers time it out" } else { "" }));
        self.nodes[at].now.mono_ms -= PAUSE_MS;
        self.step(at, Input::Tick);
        for peer in (0..self.nodes.len()).filter(|peer| *peer != at) {
            if self.nodes[at].peers.is_open(id(peer)) {
                self.step(at, Input::Closed(id(peer)));
            }
            self.links.close(at, peer, &mut self.random);
        }
        for peer in self.others(at) {
            if times_out {
                self.links.push(at, peer, Arrival::Timeout);
            }
            self.links.open(at, peer);
        }
        self.discovering.insert(at, self.others(at).into_iter().collect());
    }
}
