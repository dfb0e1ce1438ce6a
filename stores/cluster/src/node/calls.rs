//! Calls of this process, and questions of its followers.

use super::message::{Answer, Body, NodeId, Session, WireDecision};
use super::{CallId, Mode, Node, Output};
use crate::book::{Change, Done};
use crate::call::{Call, Limit, Operation, Reply, StoredKey};

/// Most calls that are under way to the decider, or decided in one step. More would delay the signs of life, so that a
/// burst looked like a pause.
pub(super) const AT_ONCE: usize = 512;

const OLDER_DECIDER: &str = "the process that decides is of an older release, which has no with_limits, charge, settle or block; update all processes";

/// A call that has no answer yet.
#[derive(Debug)]
pub(super) struct Pending {
    pub(super) call: Call,
    /// After this time in `mono_ms` it is not sent.
    until_ms: u64,
    /// Whether the caller is gone. The decider may still grant the permits.
    pub(super) is_gone: bool,
}

impl Node {
    pub(super) fn call(&mut self, id: CallId, call: Call, until_ms: u64) {
        if self.is_leaving {
            return self.outputs.push(Output::Reply(id, Reply::Refused("this process leaves the cluster")));
        }
        self.backlog.insert(id, Pending { call, until_ms, is_gone: false });
    }

    pub(super) fn drop_call(&mut self, id: CallId) {
        self.backlog.remove(&id);
        if let Some(pending) = self.asked.get_mut(&id) {
            pending.is_gone = true;
        }
    }

    /// Ends the calls that are too late, or decides some of those that have waited.
    pub(super) fn work_off_backlog(&mut self) {
        if self.decides_at_once() {
            return (0..AT_ONCE.min(self.backlog.len())).for_each(|_| self.decide_next());
        }
        self.backlog.retain(|id, pending| {
            let is_late = pending.until_ms < self.now.mono_ms;
            self.outputs.extend(is_late.then_some(Output::Reply(*id, Reply::NotSent)));
            !is_late
        });
    }

    /// Passes the oldest calls to the decider, if there is one.
    pub(super) fn ask_next(&mut self) {
        match self.mode {
            Mode::Following(decider, session) => {
                while self.asked.len() < AT_ONCE && !self.backlog.is_empty() {
                    let Some((id, pending)) = self.take_oldest() else { continue };
                    if matches!(pending.call.operation, Operation::Quota { .. }) && !self.has_quotas() {
                        self.outputs.push(Output::Reply(id, Reply::Refused(OLDER_DECIDER)));
                        continue;
                    }
                    self.send(decider, session, Body::Ask { ask: id, call: pending.call.clone() });
                    self.asked.insert(id, pending);
                }
            }
            Mode::Deciding if !self.is_fetching() => self.decide_next(),
            Mode::Deciding | Mode::Waiting | Mode::Left => {}
        }
    }

    pub(super) fn decide_next(&mut self) {
        if let Some((id, pending)) = self.take_oldest() {
            self.decide(self.id, &pending.call, |node, answer, _| node.outputs.push(Output::Reply(id, reply(&answer))));
        }
    }

    /// Removes the oldest call from the backlog. If it is too late, it ends here.
    fn take_oldest(&mut self) -> Option<(CallId, Pending)> {
        let (id, pending) = self.backlog.pop_first()?;
        if pending.until_ms < self.now.mono_ms {
            self.outputs.push(Output::Reply(id, Reply::NotSent));
            return None;
        }
        Some((id, pending))
    }

    /// Does what a follower wants, if it still follows in this session.
    pub(super) fn serve(&mut self, follower: NodeId, session: Session, body: Body) {
        match body {
            _ if !self.has_joined(follower, session) => {}
            Body::Ask { ask, call } => self.answer(follower, session, ask, &call),
            Body::Undo { limit, key, change } => self.books.subtract(follower, &limit, &key, &change),
            _ => {}
        }
    }

    /// Answers a question of a follower.
    fn answer(&mut self, follower: NodeId, session: Session, ask: u64, call: &Call) {
        self.decide(follower, call, |node, answer, taken| {
            let body = match (answer, taken) {
                (Answer::Decision(decision), Some(change)) => Body::Grant { ask, decision, change },
                (answer, _) => Body::Answer { ask, answer },
            };
            node.send(follower, session, body);
        });
    }

    /// Decides a call of any process. Followers forget keys that were removed, before they get the answer. The backup
    /// comes after it, because it includes the call.
    fn decide(&mut self, owner: NodeId, call: &Call, respond: impl FnOnce(&mut Node, Answer, Option<Change>)) {
        let Ok(Done { mut answer, taken, renews_backup }) = self.books.answer(owner, call, self.now.unix_ms) else {
            return respond(self, Answer::Failed, None);
        };
        if let Answer::Decision(WireDecision(decision)) = &mut answer {
            decision.degraded = self.peers.is_any_lost(self.now.mono_ms);
        }
        let limit = &call.limit;
        match &call.operation {
            Operation::Reset { key } => self.tell_all(limit, Some(vec![key.clone()])),
            Operation::Clear => self.tell_all(limit, None),
            Operation::Take { .. } | Operation::Peek { .. } | Operation::Refund { .. } | Operation::Quota { .. } => {}
        }
        self.tell_removed(limit);
        respond(self, answer, taken);
        if let Some(key) = call.key().filter(|_| renews_backup) {
            self.back_up(limit, key);
        }
    }

    /// Removes unused keys, also of limiters that nobody calls any more.
    pub(super) fn sweep(&mut self) {
        for limit in self.books.sweep_all(self.now.unix_ms) {
            self.tell_removed(&limit);
        }
    }

    /// Tells followers which of their keys a sweep removed.
    fn tell_removed(&mut self, limit: &Limit) {
        for (owner, keys) in self.books.take_removed(limit) {
            if let Some(session) = self.peers.session_of(owner) {
                self.send(owner, session, Body::Reset { limit: limit.clone(), keys: Some(keys) });
            }
        }
    }

    fn tell_all(&mut self, limit: &Limit, keys: Option<Vec<StoredKey>>) {
        for (follower, session) in self.peers.followers() {
            self.send(follower, session, Body::Reset { limit: limit.clone(), keys: keys.clone() });
        }
    }

    /// Uses what the decider sent in this session.
    pub(super) fn hear_decider(&mut self, body: Body) {
        self.is_served = true;
        match body {
            Body::Grant { ask, decision, change } => {
                let Some(Pending { call, is_gone, .. }) = self.asked.remove(&ask) else { return };
                let (Operation::Take { key, .. } | Operation::Quota { key, .. }) = call.operation else { return };
                if is_gone {
                    return self.undo(call.limit, key, change);
                }
                self.books.add(self.id, &call.limit, key, &change);
                self.outputs.push(Output::Reply(ask, Reply::Decision(decision.0)));
            }
            Body::Answer { ask, answer } => {
                let Some(Pending { call, is_gone, .. }) = self.asked.remove(&ask) else { return };
                if let (Answer::Refunded(_, change), Some(key)) = (&answer, call.key()) {
                    self.books.subtract(self.id, &call.limit, key, change);
                }
                if !is_gone {
                    self.outputs.push(Output::Reply(ask, reply(&answer)));
                }
            }
            Body::Reset { limit, keys } => self.books.reset(&limit, keys.as_deref()),
            Body::Backup { limit, key, backup } => self.books.keep_backup(self.id, &limit, key, backup),
            _ => {}
        }
    }

    fn undo(&mut self, limit: Limit, key: StoredKey, change: Change) {
        if let Mode::Following(decider, session) = self.mode {
            self.send(decider, session, Body::Undo { limit, key, change });
        }
    }
}

fn reply(answer: &Answer) -> Reply {
    match answer {
        Answer::Decision(WireDecision(decision)) => Reply::Decision(*decision),
        Answer::Refunded(permits, _) => Reply::Refunded(*permits),
        Answer::Reset(was_stored) => Reply::Reset(*was_stored),
        Answer::Cleared => Reply::Cleared,
        Answer::Failed => Reply::Refused("the policies are not valid, or a number is out of range"),
    }
}
