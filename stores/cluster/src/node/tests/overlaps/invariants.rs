//! What must hold after every step, and at the end. `callers.rs` also checks that a confirmed block denies later calls.

use super::callers::LIMIT;
use super::{World, index};
use crate::book::Share;
use crate::call::{Limit, Reply, StoredKey};
use crate::node::{Body, Message, Mode, Node, NodeId, Outcome, Output, WireDecision};
use std::collections::BTreeMap;

impl World {
    /// A leader that decides at once counts every permit that callers hold.
    pub(super) fn check_counts(&mut self) {
        for &at in &self.running {
            let node = &mut self.nodes[at];
            if !node.decides_at_once() {
                continue;
            }
            let membership = node.peers.seen_by(node.id, self.now);
            for counter in self.callers.counters() {
                let call = self.callers.usage_call(counter);
                let done = node.books.answer(node.id, &call, self.now.unix_ms, None, &membership).unwrap();
                let Outcome::Decision(WireDecision(usage)) = done.answer else { panic!("no usage") };
                let (counted, held) = (LIMIT - usage.remaining, self.callers.permits(counter));
                assert!(counted >= held, "leader {at} counts {counted} of {held} permits: {counter:?}");
            }
        }
    }

    /// A leader that still fetches slices counts them too, for each key of which it grants a permit.
    pub(super) fn check_decisions(&self, at: usize, outputs: &[Output]) {
        if self.nodes[at].mode != Mode::Leading {
            return;
        }
        for output in outputs {
            let (call, decision) = match output {
                Output::Send(_, Message { body: Body::Grant { ask, decision, .. }, .. }) => (ask, &decision.0),
                Output::Reply(call, Reply::Decision(decision)) if decision.is_allowed() => (call, decision),
                _ => continue,
            };
            if let Some(call) = self.callers.open.get(call) {
                let (counted, held) = (LIMIT - decision.remaining - 1, self.callers.permits(call.counter));
                assert!(counted >= held, "leader {at} grants with {counted} of {held} permits counted: {call:?}");
            }
        }
    }

    /// Returns whether every call has its reply, every leaving process has exited, and all others follow one leader.
    pub(super) fn is_settled(&self) -> bool {
        let Some(leader) = self.leader() else { return false };
        let follows = |node: &Node| {
            node.mode == Mode::Following(leader.id, leader.session)
                && leader.peers.session_of(node.id) == Some(node.session)
        };
        self.callers.open.is_empty()
            && self.running_nodes().all(|node| node.id == leader.id || (follows(node) && !node.is_leaving))
    }

    /// In a settled cluster, the leader's copy of each follower's book equals that book.
    pub(super) fn check_copies(&self) {
        let leader = self.leader().expect("the cluster has settled");
        for node in self.running_nodes() {
            assert_eq!(permits(leader, node.id), permits(node, node.id), "the copy of {}'s book", index(node.id));
        }
    }

    fn leader(&self) -> Option<&Node> {
        self.running_nodes().find(|node| node.decides_at_once())
    }
}

/// Returns the permits in a node's copy of a book, with their times. An empty share is as good as none.
fn permits(node: &Node, owner: NodeId) -> BTreeMap<(Limit, StoredKey), Vec<(u64, u64)>> {
    let mut permits = BTreeMap::new();
    for (limit, shares) in node.books.of(owner) {
        for (key, share) in shares {
            permits.insert((limit.clone(), key), entries(&share));
        }
    }
    permits.retain(|_, entries| !entries.is_empty());
    permits
}

/// Returns the times and amounts in a share of any algorithm. A fixed window has no time.
fn entries(share: &Share) -> Vec<(u64, u64)> {
    let mut entries = vec![(0, share.count(0))];
    entries.extend(share.grants(0).iter().map(|&(at_ms, permits)| (at_ms, u64::from(permits))));
    entries.extend(share.taken(0));
    entries.retain(|(_, amount)| *amount > 0);
    entries
}
