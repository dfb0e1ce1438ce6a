//! Workers come and go while keys stay busy. The leader forgets them, and no caller can tell.
//!
//! Each seed runs twice: once as it is, and once with sweeps that keep every share of a busy key, as older releases do.
//!
//! - Every reply of the two runs is the same, also during the faults, unless one outlasts all who have noticed it.
//! - After each fault, a short and a long window count exactly the permits that were granted in them.
//! - At the end, the leader has no share of an exited member in a short window or a bucket that has filled.

use super::network::{Network, stored};
use super::rules::{key, limit};
use super::search::search;
use crate::book::SizeBudget;
use crate::call::{Action, Limit, Operation, Reply};
use ratelimit_core::Decision;
use std::collections::BTreeSet;

/// Each limit with the limits of a view. The network's own callers keep all of them busy.
const LIMITS: [(&str, &[u64]); 8] = [
    ("sliding 9000/7s", &[]),
    ("9000/month", &[]),
    ("sliding 12/4s", &[40]),
    ("sliding 9/3s by second", &[3]),
    ("6/2s; sliding 20/9s", &[60, 10]),
    ("bucket 9 + 3/s; sliding 30/2s", &[9, 5]),
    ("bucket 6 + 2/s", &[]),
    ("bucket 40 + 1/hour", &[]),
];
/// The windows of the first limits, in which the key "audit" counts exactly.
const AUDITED_MS: [u64; 2] = [7_000, u64::MAX];
/// The limits whose shares have to stay.
const LONG: [usize; 2] = [1, 7];

/// Far enough for a clamp.
const WRONG_CLOCK_MS: u64 = 100_000;

struct Scenario {
    network: Network,
    /// Whether no process drops spent shares. Otherwise every fifth one keeps them.
    is_control: bool,
    /// The process, limit and key of the decisions that can still be refunded or settled.
    grants: Vec<(usize, usize, u8, Decision)>,
    /// When each permit of the key "audit" was granted. `None` once a clock was wrong, which moves permits.
    audited: Option<[Vec<u64>; 2]>,
    /// The time from which the replies of the two runs may differ.
    comparable_until_ms: u64,
}

impl Scenario {
    fn wait(&mut self, least_ms: u64, spread_ms: u64) {
        let wait_ms = least_ms + self.network.random.below(spread_ms + 1);
        self.network.run_until(self.network.now_ms + wait_ms);
    }

    fn any_member(&mut self) -> usize {
        let members = self.network.staying();
        *self.network.random.pick(&members)
    }

    fn leader(&self) -> usize {
        self.network.alive().into_iter().find(|at| self.network.is_needed(*at)).unwrap()
    }

    /// Starts a process on the side of `neighbour`.
    fn start(&mut self, neighbour: usize) {
        let new = self.network.processes.len();
        let unreached = self.network.cut.iter().filter_map(|&(a, b)| match neighbour {
            _ if neighbour == a => Some((b, new)),
            _ if neighbour == b => Some((a, new)),
            _ => None,
        });
        let unreached: Vec<_> = unreached.collect();
        self.network.cut.extend(unreached);
        self.network.start();
        self.network.processes[new].node.peers.keeps_spent_shares = self.is_control || new % 5 == 4;
    }

    /// Takes, charges, blocks, refunds or settles, with or without a view.
    fn call(&mut self, process: usize) {
        let random = &mut self.network.random;
        let (mut limit, mut name) = (*random.pick(&[2, 3, 4, 5, 6, 7]), *random.pick(&[0, 1]));
        let cost = *random.pick(&[1, 1, 2, 5]);
        let own = self.grants.iter().rposition(|(owner, ..)| *owner == process);
        let action = match (random.below(12), own) {
            (choice @ 0..4, Some(own)) => {
                let grant;
                (_, limit, name, grant) = self.grants.remove(own);
                match choice {
                    0 | 1 => Action::Refund { cost: grant.cost, at_ms: grant.at_ms },
                    // A lease ends like this too.
                    _ => Action::Release { cost: cost.min(grant.cost), at_ms: grant.at_ms },
                }
            }
            (4 | 5, _) => Action::Charge { cost: 2 * cost },
            (6, _) => Action::Block { for_ms: 1 + random.below(6_000) },
            _ => Action::Take { cost },
        };
        let view = if random.one_in(3) { LIMITS[limit].1 } else { &[] };
        let reply = self.network.await_reply(process, limit, Operation::new(stored(name), view, action));
        if let (Reply::Decision(decision), Action::Take { .. } | Action::Charge { .. }) = (reply, action)
            && decision.is_allowed()
        {
            self.grants.push((process, limit, name, decision));
        }
    }

    fn take_audited(&mut self, process: usize) {
        for limit in 0..AUDITED_MS.len() {
            let reply = self.network.await_reply(process, limit, Operation::Take { key: key("audit"), cost: 1 });
            let Reply::Decision(decision) = reply else { panic!("{reply:?}") };
            if let Some(audited) = &mut self.audited {
                audited[limit].push(decision.at_ms);
            }
        }
    }

    fn audit(&mut self) {
        for (limit, window_ms) in AUDITED_MS.into_iter().enumerate() {
            let process = self.any_member();
            let usage = Operation::Usage { key: key("audit"), limits: Vec::new(), policy: 0 };
            let Reply::Decision(usage) = self.network.await_reply(process, limit, usage) else { panic!("no usage") };
            if let Some(audited) = &self.audited {
                let granted = audited[limit].iter().filter(|at_ms| usage.at_ms - **at_ms < window_ms).count();
                assert_eq!(usage.cost as usize, granted, "the permits of {}", LIMITS[limit].0);
            }
        }
    }

    /// Replaces some members, after each has made its calls. Those in `spared` only call.
    fn recycle(&mut self, spared: &[usize]) {
        for _ in 0..2 + self.network.random.below(4) {
            let process = self.any_member();
            self.take_audited(process);
            for _ in 0..6 {
                self.call(process);
            }
            if !spared.contains(&process) {
                self.start(process);
                self.wait(300, 0);
                if self.network.is_needed(process) || !self.network.random.one_in(4) {
                    self.network.leave(process);
                } else {
                    self.network.crash(process);
                }
            }
            self.wait(600, 2_500);
        }
    }

    /// Recycles workers during a pause, during a partition, or under a leader with a wrong clock.
    fn fault(&mut self) {
        let (leader, other) = (self.leader(), self.any_member());
        let mut spared = self.network.staying();
        let rest = spared.iter().filter(|member| **member != other);
        let partition = rest.map(|member| (other.min(*member), other.max(*member))).collect();
        // A leader that has joined during the fault cannot know that another one may return. So it takes a bucket for
        // full that the other's shares would fill, and forgets who has refunded a permit that the other still counts.
        if self.network.random.one_in(6) {
            spared.clear();
            self.comparable_until_ms = self.comparable_until_ms.min(self.network.now_ms);
        }
        match self.network.random.below(8) {
            0..3 => {
                self.network.pause(leader);
                self.wait(1_500, 0);
                self.recycle(&spared);
                self.network.resume(leader);
            }
            3..6 => {
                self.network.cut = partition;
                self.wait(1_500, 0);
                self.recycle(&spared);
                self.network.cut.clear();
            }
            6 => {
                self.audited = None;
                self.network.processes[leader].clock_ahead_ms = WRONG_CLOCK_MS;
                self.recycle(&[leader]);
                self.network.processes[leader].clock_ahead_ms = 0;
            }
            _ => self.network.disconnect(leader, other),
        }
        self.network.settle();
        self.network.report_exits();
    }

    /// Returns the limits in which the leader has shares of exited members, apart from the long ones.
    fn limits_with_exited(&self) -> BTreeSet<Limit> {
        let books = &self.network.processes[self.leader()].node.books;
        let mut limits = BTreeSet::new();
        for exited in self.network.processes.iter().filter(|process| !process.is_alive) {
            let book = books.of(exited.node.id, &mut SizeBudget { bytes: usize::MAX, left_out: 0 });
            limits.extend(book.into_iter().map(|(limit, _)| limit));
        }
        limits.retain(|limit| LONG.iter().all(|long| self.network.limits[*long] != *limit));
        limits
    }
}

fn run(seed: u64, is_control: bool) -> Scenario {
    let mut network = Network::new(seed, LIMITS.map(|(text, _)| limit(text)).into());
    network.is_mixed = false;
    network.max_skew_ms = 0;
    // Both runs must draw the same random numbers. Their books differ in size, and their backups list other shares.
    network.delays_backups = false;
    network.slice_bytes = *network.random.pick(&[1, usize::MAX]);
    let mut scenario = Scenario {
        network,
        is_control,
        grants: Vec::new(),
        audited: Some(Default::default()),
        comparable_until_ms: u64::MAX,
    };
    for _ in 0..2 + scenario.network.random.below(3) {
        scenario.start(0);
    }
    // The last bucket never fills. If a refund let it, a clamp could move later permits before the refunded ones, and
    // only the control would count the few milliseconds of refill that those have left.
    for name in [0, 1] {
        scenario.network.await_reply(0, LIMITS.len() - 1, Operation::Take { key: stored(name), cost: 1 });
    }
    for _ in 0..3 {
        scenario.network.settle();
        scenario.recycle(&[]);
        scenario.network.settle();
        scenario.fault();
        scenario.audit();
    }
    scenario
}

fn simulate(seed: u64) {
    let (mut scenario, control) = (run(seed, false), run(seed, true));
    // A key with only spent shares costs the control one more slice. From then on the timing of the runs differs.
    let mut slices = scenario.network.slices.iter().zip(&control.network.slices);
    if let Some(((at_ms, _), _)) = slices.find(|(slice, other)| slice.0 == other.0 && slice.1 != other.1) {
        scenario.comparable_until_ms = scenario.comparable_until_ms.min(*at_ms);
    }
    for (reply, expected) in scenario.network.replies.iter().zip(&control.network.replies) {
        if reply.0 < scenario.comparable_until_ms {
            assert_eq!(reply, expected, "the time and the reply, with and without dropping");
        }
    }
    let leader = scenario.leader();
    scenario.network.processes[leader].node.peers.keeps_spent_shares = false;
    // Blocks have to end first, and debts to be repaid.
    for _ in 0..120 {
        scenario.wait(5_000, 0);
        if scenario.limits_with_exited().is_empty() {
            return;
        }
    }
    panic!("exited members still have shares of {:?}", scenario.limits_with_exited());
}

#[test]
fn simulation_of_recycled_workers_forgets_them_and_changes_no_reply() {
    search(24, simulate);
}

/// A leaving member sends its share with a wrong time again, after the leader has clamped the others.
#[test]
fn a_bucket_keeps_its_shares_while_a_clamp_may_move_other_permits_before_them() {
    simulate(1720);
}
