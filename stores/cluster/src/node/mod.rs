//! The rules of one process, as a function of its state, an input and the time. There is no I/O and no clock here.
//!
//! One process decides and the others ask it. `docs/reference/cluster.md` describes the states.

mod calls;
mod message;
mod peers;
mod quotas;
mod slices;
mod states;
#[cfg(test)]
mod tests;

use crate::book::{Books, Cursor};
use crate::call::{ClusterCall, Reply};
use calls::Pending;
use message::Body;
pub(crate) use message::{Book, Message, NodeId, Outcome, Session, WireDecision};
use peers::Peers;
use slices::{Round, SLICE_BYTES};
use std::collections::BTreeMap;

/// A process that took no step for this time was paused. Others report a process as down after a longer time.
const PAUSE_MS: u64 = 500;
/// Longest time between two steps while nothing happens.
const TICK_MS: u64 = 200;

/// The time of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Now {
    /// Unix time in milliseconds, for decisions.
    pub(crate) unix_ms: u64,
    /// Milliseconds of a clock that never goes back, for timers. Any start.
    pub(crate) mono_ms: u64,
}

/// Names a call of this process. The caller of `step` chooses it, each time a larger one.
pub(crate) type CallId = u64;

/// What happens to a process.
#[derive(Clone, Debug)]
pub(crate) enum Input {
    /// Each address of the list was tried once, at the start or after [`Output::Search`]. Before this a process does not
    /// decide.
    Searched,
    /// A process was found, or reported as alive again.
    Up(NodeId),
    /// A process was reported as down.
    Down(NodeId),
    /// A process no longer runs: its port refuses connections, or another one has it.
    Ended(NodeId),
    /// A process was found whose introduction lists the messages for slices.
    KnowsSlices(NodeId),
    /// The same for the messages for quotas.
    KnowsQuotas(NodeId),
    /// Messages can be sent to a process and come from it, in order, until the next `Closed`.
    Opened(NodeId),
    /// A connection ended. Messages that were under way may be lost.
    Closed(NodeId),
    Received(NodeId, Message),
    /// A caller asks. After this time in `mono_ms` the call is not sent.
    Call(CallId, ClusterCall, u64),
    /// A caller does not wait any more. If the permits were taken, they are given back.
    Cancel(CallId),
    /// It is time: see [`Node::wake_at_ms`].
    Tick,
    /// Stop taking calls, and give the book to another process.
    Leave,
}

/// What a process does. Outputs are in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Output {
    Send(NodeId, Message),
    Reply(CallId, Reply),
    /// The process was paused. Each address of the list has to be tried again.
    Search,
    /// The process has left. Its connections can be closed.
    Left,
}

/// What a process does for others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    /// It looks for a decider.
    Waiting,
    /// It asks this process, in this session of it.
    Following(NodeId, Session),
    /// It decides for itself and its followers.
    Leading,
    /// It has left.
    Left,
}

/// One process of a cluster.
#[derive(Debug)]
pub(crate) struct Node {
    id: NodeId,
    mode: Mode,
    session: Session,
    is_leaving: bool,
    /// Whether each address of the list was tried.
    has_searched: bool,
    peers: Peers,
    books: Books,
    /// Calls for which no decider was asked in this session, and those for which one was.
    backlog: BTreeMap<CallId, Pending>,
    in_flight: BTreeMap<CallId, Pending>,
    /// Whether the decider has answered in this session. Before that it may still collect counts.
    is_served: bool,
    /// Messages of followers that came before this process can decide them.
    early: Vec<(NodeId, Message)>,
    round: Option<Round>,
    slice_bytes: usize,
    /// The keys whose backups were not renewed since the last process joined.
    backups_from: Option<Cursor>,
    /// The time of this step.
    now: Now,
    /// When Hello or Probe is sent again.
    repeat_at_ms: u64,
    outputs: Vec<Output>,
}

impl Node {
    /// Creates a process that stores at most `max_identities` keys of each limiter.
    pub(crate) fn new(id: NodeId, max_identities: u64, now: Now) -> Node {
        Node {
            id,
            mode: Mode::Waiting,
            session: 1,
            is_leaving: false,
            has_searched: false,
            peers: Peers::default(),
            books: Books::new(max_identities),
            backlog: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            is_served: false,
            early: Vec::new(),
            round: None,
            slice_bytes: SLICE_BYTES,
            backups_from: None,
            now,
            repeat_at_ms: now.mono_ms,
            outputs: Vec::new(),
        }
    }

    /// Returns what follows from an input.
    pub(crate) fn step(&mut self, input: Input, now: Now) -> Vec<Output> {
        let was_paused = now.mono_ms.saturating_sub(self.now.mono_ms) >= PAUSE_MS;
        self.now = now;
        if was_paused {
            self.enter_waiting();
            // All processes that this one knows may have been replaced.
            self.has_searched = false;
            self.outputs.push(Output::Search);
        }
        match input {
            Input::Searched => self.has_searched = true,
            Input::Up(peer) => self.find(peer),
            Input::Down(peer) => {
                self.peers.set_down(peer, now.mono_ms);
                self.lose(peer);
            }
            Input::Ended(peer) => self.peers.set_ended(peer),
            Input::KnowsSlices(peer) => {
                self.find(peer);
                self.peers.get(peer).knows_slices = true;
            }
            Input::KnowsQuotas(peer) => {
                self.find(peer);
                self.peers.get(peer).knows_quotas = true;
            }
            Input::Opened(peer) => self.meet(peer),
            Input::Closed(peer) => {
                self.peers.set_closed(peer);
                self.lose(peer);
            }
            Input::Received(peer, message) => self.receive(peer, message),
            Input::Call(id, call, until_ms) => self.call(id, call, until_ms),
            Input::Cancel(id) => self.drop_call(id),
            Input::Tick => {
                self.drain_backlog();
                self.spread_backups();
            }
            Input::Leave => self.leave(),
        }
        self.lead_if_complete();
        self.fetch();
        self.forward_next();
        self.repeat_if_due();
        std::mem::take(&mut self.outputs)
    }

    /// Returns the time in `mono_ms` at which the next [`Input::Tick`] is due.
    pub(crate) fn wake_at_ms(&self) -> u64 {
        let has_work = !self.backlog.is_empty() && self.decides_at_once();
        self.repeat_at_ms.min(self.now.mono_ms + if has_work { 0 } else { TICK_MS })
    }

    /// Returns whether calls wait because the cluster searches, changes its decider or collects counts.
    pub(crate) fn is_preparing(&self) -> bool {
        match self.mode {
            Mode::Waiting | Mode::Following(..) => !self.is_served && !self.is_leaving,
            Mode::Leading => self.is_fetching(),
            Mode::Left => false,
        }
    }

    /// Returns whether another process has left in order.
    pub(crate) fn has_left(&self, peer: NodeId) -> bool {
        self.peers.has_left(peer)
    }

    fn decides_at_once(&self) -> bool {
        self.mode == Mode::Leading && !self.is_fetching()
    }

    fn send(&mut self, to: NodeId, session: Session, mut body: Body) {
        self.adapt(to, &mut body);
        self.outputs.push(Output::Send(to, Message { from: self.session, to: session, body }));
    }
}
