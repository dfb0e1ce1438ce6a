//! How a process changes between waiting, following and deciding.

use super::message::{Body, Greeting, MAX_BOOKS, MAX_BYTES, Message, NodeId, Session};
use super::{Mode, Node, Output};
use crate::book::Room;
use crate::call::Reply;
use std::sync::Arc;

/// Time after which Hello is sent again, and Probe.
const HELLO_MS: u64 = 100;
const PROBE_MS: u64 = 1_000;
/// Clocks that differ by more than this are reported.
const MAX_AHEAD_MS: u64 = 1_000;
/// Keys of a book that make the next Hello one millisecond later, so that large books do not fill the connections.
const KEYS_PER_MS: usize = 100;

impl Node {
    /// Starts a new session that looks for a decider.
    pub(super) fn enter_waiting(&mut self) {
        if self.mode == Mode::Left {
            return;
        }
        (self.mode, self.session) = (Mode::Waiting, self.session + 1);
        self.early.clear();
        self.forget_others();
        self.is_served = false;
        self.backlog.extend(std::mem::take(&mut self.asked).into_iter().filter(|(_, pending)| !pending.is_gone));
        // At the end of this step Hello is sent, if the process still waits.
        self.repeat_at_ms = self.now.mono_ms;
    }

    /// Forgets what this process counted for others, and tells its followers. A process that leaves keeps the books, to
    /// pass them on.
    fn forget_others(&mut self) {
        for (follower, session) in self.peers.followers() {
            self.send(follower, session, Body::End);
        }
        self.peers.start_session(self.is_leaving);
        if !self.is_leaving {
            let me = self.id;
            self.books.retain(|owner| owner == me);
        }
    }

    fn greet(&mut self, peers: &[NodeId]) {
        if !peers.is_empty() {
            let greeting = self.greeting();
            peers.iter().for_each(|peer| self.send(*peer, 0, Body::Hello(greeting.clone())));
        }
        self.repeat_at_ms = self.now.mono_ms + HELLO_MS + (self.books.len() / KEYS_PER_MS) as u64;
    }

    fn greeting(&self) -> Arc<Greeting> {
        let mut room = Room { bytes: MAX_BOOKS, left_out: 0 };
        let book = self.books.of(self.id, &mut room);
        let stored = self.peers.iter().filter(|(_, peer)| self.is_leaving && peer.session > 0);
        let others = stored.map(|(id, peer)| (id, peer.session, self.books.of(id, &mut room))).collect();
        if room.left_out > 0 {
            log::warn!(
                "ratelimit cluster: {} keys do not fit in a message of {MAX_BYTES} bytes; their permits can be granted again",
                room.left_out
            );
        }
        Arc::new(Greeting { leaving: self.is_leaving, book, others })
    }

    /// Sends Hello or Probe again if it is time.
    pub(super) fn repeat_if_due(&mut self) {
        if self.now.mono_ms < self.repeat_at_ms {
            return;
        }
        self.repeat_at_ms = self.now.mono_ms + PROBE_MS;
        match self.mode {
            Mode::Waiting => self.greet(&self.peers.others()),
            Mode::Following(decider, _) if self.is_leaving => self.greet(&[decider]),
            Mode::Deciding => {
                self.peers.others().into_iter().for_each(|peer| self.send(peer, 0, Body::Probe));
                self.sweep();
            }
            Mode::Following(..) | Mode::Left => {}
        }
    }

    /// A process was found.
    pub(super) fn find(&mut self, peer: NodeId) {
        if !self.peers.get(peer).is_up {
            let owners = self.books.owners();
            self.peers.forget_lost(&owners, self.now.mono_ms);
            self.peers.set_up(peer);
        }
    }

    /// A connection to a process was opened.
    pub(super) fn meet(&mut self, peer: NodeId) {
        self.find(peer);
        self.peers.get(peer).is_open = true;
        match self.mode {
            Mode::Waiting => self.greet(&[peer]),
            Mode::Deciding => self.send(peer, 0, Body::Probe),
            Mode::Following(..) | Mode::Left => {}
        }
    }

    /// A process cannot be reached, or its connection ended.
    pub(super) fn lose(&mut self, peer: NodeId) {
        if matches!(self.mode, Mode::Following(decider, _) if decider == peer) {
            self.enter_waiting();
        }
    }

    pub(super) fn receive(&mut self, from: NodeId, message: Message) {
        let Message { from: session, to, body } = message;
        if matches!(self.mode, Mode::Following(decider, known) if decider == from && session > known) {
            self.enter_waiting();
        }
        let is_answer = to == self.session;
        match (body, self.mode) {
            (Body::Hello(greeting), _) => self.hear_hello(from, session, &greeting),
            (Body::Yes(greeting), Mode::Waiting | Mode::Deciding)
                if is_answer && session > self.peers.get(from).session =>
            {
                self.store(from, session, &greeting);
            }
            (Body::Yes(_), _) => self.send(from, session, Body::End),
            (Body::End, Mode::Following(decider, _)) if is_answer && decider == from => self.enter_waiting(),
            (Body::Welcome, Mode::Waiting | Mode::Following(..)) if is_answer && self.is_leaving => self.finish(),
            (Body::Welcome, Mode::Waiting) if is_answer => self.follow(from, session),
            (Body::Probe, Mode::Deciding) if self.is_older(from) => self.enter_waiting(),
            // This process waits for a decider that does not count it.
            (Body::Probe, Mode::Following(decider, _)) if decider == from => self.enter_waiting(),
            (body @ (Body::Ask { .. } | Body::Undo { .. }), Mode::Waiting) if is_answer => {
                self.early.push((from, Message { from: session, to, body }));
            }
            (Body::Ask { ask, call }, Mode::Deciding) if is_answer && self.has_joined(from, session) => {
                self.answer(from, session, ask, &call);
            }
            (Body::Undo { limit, key, change }, Mode::Deciding) if is_answer && self.has_joined(from, session) => {
                self.books.subtract(from, &limit, &key, &change);
            }
            (body, Mode::Following(decider, _)) if is_answer && decider == from => self.hear_decider(body),
            _ => {}
        }
    }

    fn hear_hello(&mut self, from: NodeId, session: Session, greeting: &Greeting) {
        let peer = self.peers.get(from);
        let (is_new, stored) = (session > peer.heard, peer.session);
        (peer.heard, peer.is_leaving) = (peer.heard.max(session), greeting.leaving);
        let is_older = self.is_older(from);
        match self.mode {
            Mode::Deciding if session >= stored => {
                self.store(from, session, greeting);
                self.send(from, session, Body::Welcome);
            }
            Mode::Waiting if is_older => {
                self.enter_waiting();
                let greeting = self.greeting();
                self.send(from, session, Body::Yes(greeting));
                self.follow(from, session);
            }
            Mode::Waiting if is_new => {
                // An answer of an older session no longer holds. Ask again.
                self.peers.get(from).has_joined = false;
                self.repeat_at_ms = self.now.mono_ms;
            }
            _ => {}
        }
    }

    /// Returns whether another process decides before this one. A process that leaves counts as the youngest.
    fn is_older(&mut self, other: NodeId) -> bool {
        (self.peers.get(other).is_leaving, other) < (self.is_leaving, self.id)
    }

    fn has_joined(&mut self, peer: NodeId, session: Session) -> bool {
        let peer = self.peers.get(peer);
        peer.has_joined && peer.session == session
    }

    /// Stores the book of a process, and those that it brings. Of each process the newest session counts.
    fn store(&mut self, from: NodeId, session: Session, greeting: &Greeting) {
        let brought = greeting.others.iter().filter(|(id, ..)| *id != self.id && *id != from);
        for (id, session, book) in brought.map(|(id, session, book)| (*id, *session, book)) {
            if session > self.peers.get(id).session {
                self.books.replace(id, book);
                self.peers.get(id).session = session;
            }
        }
        let peer = self.peers.get(from);
        (peer.has_joined, peer.heard) = (true, peer.heard.max(session));
        if session > peer.session {
            peer.session = session;
            self.books.replace(from, &greeting.book);
            self.compare_clocks(greeting);
        }
    }

    /// Warns if permits of a process are from the future. Its keys get new permits only when that time has come.
    fn compare_clocks(&self, greeting: &Greeting) {
        let shares = greeting.book.iter().flat_map(|(_, shares)| shares);
        let latest_ms = shares.map(|(_, share)| share.clock_ms).max().unwrap_or(0);
        let ahead_ms = latest_ms.saturating_sub(self.now.unix_ms);
        if ahead_ms >= MAX_AHEAD_MS {
            log::warn!(
                "ratelimit cluster: the clocks of two processes differ by at least {ahead_ms} ms; a key can be refused for so long"
            );
        }
    }

    fn follow(&mut self, decider: NodeId, session: Session) {
        self.mode = Mode::Following(decider, session);
        self.forget_others();
    }

    /// Decides from now on, if each reachable process has answered.
    pub(super) fn decide_if_complete(&mut self) {
        let is_ready = self.has_searched || self.is_leaving;
        if self.mode != Mode::Waiting || !is_ready || !self.peers.have_answered() {
            return;
        }
        if self.is_leaving {
            return self.finish();
        }
        (self.mode, self.repeat_at_ms) = (Mode::Deciding, self.now.mono_ms);
        for (from, message) in std::mem::take(&mut self.early) {
            self.receive(from, message);
        }
    }

    pub(super) fn leave(&mut self) {
        if self.is_leaving {
            return;
        }
        self.is_leaving = true;
        self.enter_waiting();
        for id in std::mem::take(&mut self.backlog).into_keys() {
            self.outputs.push(Output::Reply(id, Reply::Refused("this process leaves the cluster")));
        }
    }

    fn finish(&mut self) {
        self.mode = Mode::Left;
        self.outputs.push(Output::Left);
    }
}
