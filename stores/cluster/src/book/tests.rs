//! The sum of the shares decides as one limiter does, also after the deciding process changes.

use super::spent::SweepTimes;
use super::{Books, Done, Membership, State};
use crate::call::{Action, ClusterCall, Limit, Operation, StoredKey};
use crate::node::{NodeId, Outcome, WireDecision};
use crate::random::Random;
use ratelimit_core::{AsKey, Decision, Policy, Records};

/// The processes that have exited.
pub(super) struct Gone(pub(super) Vec<NodeId>);

impl Membership for Gone {
    fn is_gone(&self, id: NodeId) -> bool {
        self.0.contains(&id)
    }

    fn margin_ms(&self) -> u64 {
        0
    }
}

/// Three processes. One counts for all; each also has its own book.
struct Processes {
    limit: Limit,
    key: StoredKey,
    counted: Books,
    own: Vec<Books>,
}

fn id(number: usize) -> NodeId {
    NodeId { started_ms: number as u64, random: 0 }
}

impl Processes {
    fn new(policies: &[Policy]) -> Processes {
        let books = || Books::new(10);
        let key = StoredKey::new("ada".as_key());
        Processes { limit: Limit::new("test", policies), key, counted: books(), own: vec![books(), books(), books()] }
    }

    fn call(&mut self, caller: usize, now_ms: u64, operation: Operation) -> Outcome {
        let call = ClusterCall { limit: self.limit.clone(), now_ms: None, operation };
        let Done { answer, taken, .. } =
            self.counted.answer(id(caller), &call, now_ms, None, &Gone(Vec::new())).unwrap();
        if let Some(change) = taken {
            self.own[caller].add(id(caller), &self.limit, self.key.clone(), &change);
        }
        if let Outcome::Refunded(_, change) = &answer {
            self.own[caller].subtract(id(caller), &self.limit, &self.key, change);
        }
        answer
    }

    fn decide(&mut self, caller: usize, now_ms: u64, cost: u32) -> Decision {
        let key = self.key.clone();
        match self.call(caller, now_ms, Operation::Take { key, cost }) {
            Outcome::Decision(WireDecision(decision)) => decision,
            answer => panic!("{answer:?}"),
        }
    }

    /// Another process starts to decide. It has only what the processes tell it.
    fn change_leader(&mut self) {
        self.counted = Books::new(10);
        for (number, own) in self.own.iter().enumerate() {
            self.counted.replace(id(number), &own.of(id(number)));
        }
    }
}

const LIMITS: [&str; 13] = [
    "3/s",
    "10/10s",
    "sliding 5/2s",
    "sliding 20/s",
    "bucket 5 + 1/s",
    "bucket 7 + 3/700ms",
    "bucket 30 + 100/s",
    "4/s; bucket 9 + 2/s; sliding 12/5s",
    "bucket 2 + 1/300ms; bucket 10 + 1/s",
    "sliding 8/3s by second",
    "sliding 30/2m by minute; 3/s",
    "40/day in UTC+01:45",
    "60/month from day 15 in UTC+01:45; sliding 8/2s by second",
];

#[test]
fn shares_add_up_to_one_exact_limiter() {
    for seed in 0..140 {
        let mut random = Random(seed);
        let limit = random.pick(&LIMITS);
        let policies = Policy::parse_stack(limit).unwrap();
        let (records, mut record) = (Records::new(&policies).unwrap(), Vec::new());
        // 100 seconds before 15 November starts in UTC+01:45.
        let (mut processes, mut now_ms) = (Processes::new(&policies), 1_700_000_000_000);
        let mut taken = Vec::<(usize, Decision)>::new();
        // The next leader can count permits again that were refunded to a bucket, until that has refilled.
        let mut has_refunded_to_bucket = false;
        for step in 0..300 {
            now_ms += if random.one_in(3) { random.below(20) } else { random.below(600) };
            if random.one_in(30) {
                now_ms += 20_000;
                has_refunded_to_bucket = false;
            }
            if random.one_in(5) && !has_refunded_to_bucket {
                processes.change_leader();
            }
            // A share ends once its buckets have been full, and a process without a share gets no refund.
            let usage = records.usage(&record, now_ms).unwrap();
            let is_full = |(policy, usage): (&Policy, &ratelimit_core::Usage)| {
                matches!(policy, Policy::TokenBucket { .. }) && usage.used == 0
            };
            if policies.iter().zip(&usage).any(is_full) {
                taken.clear();
            }
            let caller = usize::try_from(random.below(3)).unwrap();
            if random.one_in(8) && !taken.is_empty() {
                // Mostly one of the last, which still counts.
                let back = usize::try_from(random.below(4)).unwrap().min(taken.len() - 1);
                let (caller, decision) = taken.remove(taken.len() - 1 - back);
                let expected = records.refund(&mut record, &decision, now_ms).unwrap();
                let (key, cost, at_ms) = (processes.key.clone(), decision.cost, decision.at_ms);
                match processes.call(caller, now_ms, Operation::Refund { key, cost, at_ms }) {
                    Outcome::Refunded(permits, _) => assert_eq!(permits, expected, "{limit}, seed {seed}, step {step}"),
                    answer => panic!("{answer:?}"),
                }
                has_refunded_to_bucket = limit.contains("bucket");
                continue;
            }
            let cost = if random.one_in(4) { 2 } else { 1 };
            let expected = records.decide(&mut record, now_ms, cost.into(), true).unwrap();
            let decision = processes.decide(caller, now_ms, cost);
            assert_eq!(decision, expected, "{limit}, seed {seed}, step {step}");
            if decision.is_allowed() {
                taken.push((caller, decision));
            }
        }
        processes.change_leader();
        let expected = records.decide(&mut record, now_ms, 1, true).unwrap();
        assert!(processes.decide(0, now_ms, 1).remaining <= expected.remaining, "{limit}, seed {seed}");
    }
}

#[test]
fn permits_of_both_sides_of_a_split_count_although_the_clocks_differ() {
    let mut processes = Processes::new(&Policy::parse_stack("bucket 9 + 1/day").unwrap());
    let day = 86_400_000;
    (0..3).for_each(|call| assert_eq!(processes.decide(0, day + 9_000, 1).remaining, 8 - call));
    processes.counted = Books::new(10);
    (0..3).for_each(|call| assert_eq!(processes.decide(1, day + 1_000, 1).remaining, 8 - call));
    processes.change_leader();
    assert_eq!(processes.decide(1, day + 2_000, 1).remaining, 2);
    processes.change_leader();
    assert_eq!(processes.decide(2, day + 3_000, 1).remaining, 1);
}

#[test]
fn charged_shares_stay_short_and_keep_every_permit_for_the_next_leader() {
    for callers in [1, 3] {
        let (mut processes, mut random) = (Processes::new(&Policy::parse_stack("sliding 5/640ms").unwrap()), Random(1));
        let key = processes.key.clone();
        for now_ms in 1..2_000 {
            let caller = usize::try_from(random.below(callers)).unwrap();
            processes.call(caller, now_ms, Operation::new(key.clone(), &[2], Action::Charge { cost: 1 }));
            let book = processes.own[caller].of(id(caller));
            assert!(book[0].1[0].1.grants(0).len() <= 2 + 65);
            if random.one_in(50) {
                processes.change_leader();
            }
            let answer = processes.call(0, now_ms, Operation::new(key.clone(), &[1_001], Action::Peek { cost: 1 }));
            let Outcome::Decision(WireDecision(peek)) = answer else { panic!("{answer:?}") };
            let used = 1_000 - u64::from(peek.remaining);
            assert!((now_ms.min(640)..=now_ms.min(649)).contains(&used), "{used} at {now_ms}, {callers} callers");
        }
    }
}

#[test]
fn shares_that_are_all_ahead_are_clamped_as_core_clamps_their_sum() {
    const PRESENT_MS: u64 = 1_700_000_000_000;
    for (seed, text) in (0..).zip(LIMITS) {
        let (mut processes, mut random) = (Processes::new(&Policy::parse_stack(text).unwrap()), Random(seed));
        let mut wrong_ms = PRESENT_MS + 365 * 86_400_000;
        for call in 0..40 {
            wrong_ms += random.below(400);
            let _ = processes.decide(call % 3, wrong_ms, 1);
        }
        let table = &mut processes.counted.tables[0];
        let (policies, row) = (&table.policies, table.rows.at_mut(0));
        let mut expected = row.record(policies).to_vec();
        policies.records.limit_times(&mut expected, PRESENT_MS).unwrap();
        let (mut clamped, clamp) = row.clamped(policies, PRESENT_MS);
        assert_eq!(clamp.to_ms, PRESENT_MS);
        assert_eq!(clamped.sum(policies), super::sum::read(&policies.rules, &expected), "{text}");
    }
}

/// Drops spent shares as if the first process had exited, and returns whether its share stays.
fn outlasts_sweep(processes: &mut Processes, now_ms: u64) -> bool {
    let table = &mut processes.counted.tables[0];
    let row = table.rows.at_mut(0);
    row.drop_spent(&table.policies.rules, SweepTimes { began_ms: now_ms, spent_by_ms: now_ms }, &Gone(vec![id(0)]));
    row.find(id(0)).is_some()
}

#[test]
fn the_share_of_an_exited_process_stays_to_the_last_millisecond() {
    for (text, spent_ms) in [
        ("sliding 9/10s", 12_500),
        ("sliding 9/10s by second", 13_000),
        ("9/13s; sliding 9/10s", 13_000),
        ("bucket 9 + 1/3s; sliding 9/10s", 14_500),
    ] {
        for (last_ms, stays) in [(spent_ms - 1, true), (spent_ms, false)] {
            let mut processes = Processes::new(&Policy::parse_stack(text).unwrap());
            assert!(processes.decide(0, 2_500, 4).is_allowed());
            // No sweep may remove the idle key before this call.
            processes.counted.is_partial = true;
            assert!(processes.decide(1, last_ms, 1).is_allowed());
            assert_eq!(outlasts_sweep(&mut processes, last_ms + 5_000), stays, "{text} at {last_ms}");
        }
    }
}

#[test]
fn the_share_of_an_exited_process_stays_while_it_has_the_only_backup() {
    let mut processes = Processes::new(&Policy::parse_stack("9/s").unwrap());
    let key = processes.key.clone();
    processes.call(0, 1, Operation::new(key.clone(), &[], Action::Block { for_ms: 900_000 }));
    processes.counted.renew_backup(&processes.limit, &key, &[id(0)]);
    assert!(outlasts_sweep(&mut processes, 5_000));
    processes.counted.renew_backup(&processes.limit, &key, &[id(1)]);
    assert!(!outlasts_sweep(&mut processes, 10_000));
}

/// As when a leaving member sends its share with a wrong time again, after the leader has clamped the others.
#[test]
fn a_bucket_keeps_its_shares_while_a_clamp_may_move_other_permits_before_them() {
    let mut processes = Processes::new(&Policy::parse_stack("bucket 9 + 1/s").unwrap());
    assert!(processes.decide(0, 1_000, 2).is_allowed());
    processes.counted = Books::new(10);
    assert!(processes.decide(1, 100_000, 1).is_allowed());
    processes.change_leader();
    assert!(outlasts_sweep(&mut processes, 5_000));
    assert!(!outlasts_sweep(&mut processes, 100_000));
}

/// The first share changes behind the row's cache, so only a scan would find its permits and its backup.
#[test]
fn a_check_of_windows_reads_no_share_of_another_process() {
    let mut processes = Processes::new(&Policy::parse_stack("9/month; sliding 9/hour").unwrap());
    assert!(processes.decide(0, 1, 1).is_allowed());
    assert!(processes.decide(1, 2, 1).is_allowed());
    let table = &mut processes.counted.tables[0];
    let share = table.rows.at_mut(0).share(id(0), &table.policies);
    share.states = vec![State::Window(5), State::Log(vec![(1, 5)]), State::Backup(Default::default())];

    let operation = Operation::Take { key: processes.key.clone(), cost: 1 };
    let call = ClusterCall { limit: processes.limit.clone(), now_ms: None, operation };
    let done = processes.counted.answer(id(1), &call, 3, Some(3), &Gone(vec![id(0)])).unwrap();
    let Outcome::Decision(WireDecision(decision)) = done.answer else { panic!("{done:?}") };
    assert_eq!((decision.remaining, done.renews_backup), (6, false));
}
