//! The callers in all processes: which calls they make, and which permits they hold.

use super::pick_weighted;
use crate::call::{Action, ClusterCall, Limit, Operation, Reply};
use crate::node::tests::rules::{key, limit};
use crate::node::{CallId, Input};
use crate::random::Random;
use std::collections::{BTreeMap, BTreeSet};

/// No run reaches this limit, so every lost permit shows in a count.
pub(super) const LIMIT: u32 = 900;
const POLICIES: [&str; 3] = ["900/day", "sliding 900/day", "bucket 900 + 1/day"];
/// A block hides the count of its key, so only one of the keys gets blocks.
const NEVER_BLOCKED: &str = "ada";
const SOMETIMES_BLOCKED: &str = "bob";

/// One key of one limiter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Counter {
    policy: &'static str,
    key: &'static str,
}

struct Permit {
    process: usize,
    at_ms: u64,
}

/// A call that has no reply yet.
#[derive(Debug)]
pub(super) struct OpenCall {
    process: usize,
    pub(super) counter: Counter,
    pub(super) action: Action,
    began_after_block: bool,
}

#[derive(Clone, Copy)]
enum CallKind {
    Take,
    Refund,
    Block,
}

pub(super) struct Callers {
    limits: BTreeMap<&'static str, Limit>,
    last_call: CallId,
    pub(super) open: BTreeMap<CallId, OpenCall>,
    /// The permits that were received and not refunded, also by processes that have exited.
    held: BTreeMap<Counter, Vec<Permit>>,
    /// The counters for which a block was confirmed.
    blocked: BTreeSet<Counter>,
}

impl Callers {
    pub(super) fn new() -> Callers {
        let limits = POLICIES.map(|policy| (policy, limit(policy))).into();
        Callers { limits, last_call: 0, open: BTreeMap::new(), held: BTreeMap::new(), blocked: BTreeSet::new() }
    }

    /// Returns the counters that were used.
    pub(super) fn counters(&self) -> impl Iterator<Item = Counter> {
        self.held.keys().copied()
    }

    pub(super) fn permits(&self, counter: Counter) -> u32 {
        self.held.get(&counter).map_or(0, |permits| u32::try_from(permits.len()).unwrap())
    }

    pub(super) fn usage_call(&self, counter: Counter) -> ClusterCall {
        self.call(counter, Operation::Usage { key: key(counter.key), limits: Vec::new(), policy: 0 })
    }

    fn call(&self, counter: Counter, operation: Operation) -> ClusterCall {
        ClusterCall { limit: self.limits[counter.policy].clone(), now_ms: None, operation }
    }

    /// Begins a random call in a process, and returns it as that process's input.
    pub(super) fn begin(&mut self, process: usize, random: &mut Random) -> Input {
        let policy = *random.pick(&POLICIES);
        let name = *random.pick(&[NEVER_BLOCKED, SOMETIMES_BLOCKED]);
        let counter = Counter { policy, key: name };
        let action = match pick_weighted(random, &[(CallKind::Take, 32), (CallKind::Refund, 6), (CallKind::Block, 2)]) {
            CallKind::Block if counter.key == SOMETIMES_BLOCKED => Action::Block { for_ms: 3_600_000 },
            CallKind::Refund => self.refund(process, counter).unwrap_or(Action::Take { cost: 1 }),
            CallKind::Take | CallKind::Block => Action::Take { cost: 1 },
        };
        self.last_call += 1;
        let began_after_block = self.blocked.contains(&counter);
        self.open.insert(self.last_call, OpenCall { process, counter, action, began_after_block });
        Input::Call(self.last_call, self.call(counter, Operation::new(key(counter.key), &[], action)), u64::MAX)
    }

    /// Gives up a permit of a process, if it has one. That counts from the call, because the leader may apply the refund
    /// and lose its Answer.
    fn refund(&mut self, process: usize, counter: Counter) -> Option<Action> {
        let permits = self.held.get_mut(&counter)?;
        let own = permits.iter().position(|permit| permit.process == process)?;
        Some(Action::Refund { cost: 1, at_ms: permits.remove(own).at_ms })
    }

    pub(super) fn receive(&mut self, call: CallId, reply: &Reply) {
        let call = self.open.remove(&call).expect("a call has one reply");
        match (call.action, reply) {
            (Action::Take { .. }, Reply::Decision(decision)) if decision.is_allowed() => {
                assert!(!call.began_after_block, "allowed after a block: {call:?}");
                let permit = Permit { process: call.process, at_ms: decision.at_ms };
                self.held.entry(call.counter).or_default().push(permit);
            }
            (Action::Block { .. }, Reply::Decision(_)) => _ = self.blocked.insert(call.counter),
            _ => {}
        }
    }

    pub(super) fn abandon_calls(&mut self, process: usize) {
        self.open.retain(|_, call| call.process != process);
    }
}
