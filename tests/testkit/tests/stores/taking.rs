//! Taking never gives: no check, charge or block raises `remaining` in any view.

use crate::for_stores;
use crate::store::{Kind, Store};
use ratelimit_any::{AsKey, Handle, Policy};
use ratelimit_core::Records;
use ratelimit_core::driver::{Operation, Reply};
use ratelimit_testkit::seed;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

const START_MS: u64 = 1_700_000_000_000;

fn remaining(view: &Handle, now_ms: u64) -> u64 {
    view.start(Operation::Remaining("ada".as_key()), Some(now_ms)).wait().unwrap().count()
}

/// Every reply is also compared with that of a record, which is written and read back at each step.
fn taking_raises_remaining_in_no_view(kind: Kind) {
    let (store, seed, key) = (Store::start(kind), seed(), "ada".as_key());
    for limits in ["sliding N/1s", "sliding N/1279ms; N/2s; sliding N/3s", "N/1s; bucket 200 + 400/s"] {
        let texts = ["5", "1", "40", "5000"].map(|limit| limits.replace('N', limit));
        let handle = store.open(&texts[0]);
        let views = texts.each_ref().map(|text| handle.with_limits(text).unwrap());
        let policies = texts.map(|text| Policy::parse_stack(&text).unwrap());
        let (records, mut record) = (Records::new(&policies[0]).unwrap(), Vec::new());
        let (mut now_ms, mut held) = (START_MS, Vec::new());
        for step in 0..1_200 {
            let below = |bound: u64| BuildHasherDefault::<DefaultHasher>::new().hash_one((seed, step, bound)) % bound;
            now_ms += if below(500) == 0 { below(3_000) } else { below(10) };
            // The highest view lengthens a log without merging, so it joins late.
            let (view, cost) = (usize::try_from(below(if step < 600 { 2 } else { 4 })).unwrap(), 1 + below(3));
            let operation = match below(50) {
                0 => Operation::block(key, 1 + below(30), None),
                1..6 if !held.is_empty() => {
                    let age = usize::try_from(below(200)).unwrap() % held.len();
                    Operation::settle(key, &held.remove(held.len() - 1 - age), 0, None)
                }
                6..16 => Operation::decide(key, cost, true, None),
                _ => Operation::charge(key, cost, None),
            };
            let operation = operation.unwrap();
            let place = format!("RATELIMIT_SEED={seed}, {limits}, step {step}, view {view}: {operation:?}");
            let left = || [step % 3, 3].map(|view: usize| remaining(&views[view], now_ms));
            let (before, mut reply) = (left(), views[view].start(operation, Some(now_ms)).wait().unwrap());
            let after = left();
            if let Reply::Decision(made) = &mut reply {
                // A cluster sets `degraded` if a busy machine stalls one of its processes. All other fields must match.
                made.degraded &= kind != Kind::Cluster;
                let taken = if made.is_allowed() { made.cost.into() } else { 0 };
                let has_fallen = before.iter().zip(after).all(|(before, after)| after <= before.saturating_sub(taken));
                assert!(has_fallen, "{before:?} became {after:?}; {place}");
                held.extend(made.is_allowed().then_some(*made));
            }
            let mut expected = |view: usize, operation| {
                records.with_policies(&policies[view]).unwrap().apply(&mut record, operation, now_ms).unwrap()
            };
            assert_eq!(reply, expected(view, operation), "{place}");
            assert_eq!(after[1], expected(3, Operation::Remaining(key)).count(), "{place}");
        }
    }
}
for_stores!(taking_raises_remaining_in_no_view:
    memory, folder, redis = "slow, needs redis", cluster = "slow", postgres, pgbouncer,
    swap = "slow", lossy_swap = "slow");

fn ten_days_of_charges_count_at_most_a_64th_too_long(kind: Kind) {
    let store = Store::start(kind);
    let handle = store.open("sliding 5/day");
    let plan = handle.with_limits("sliding 20000/day").unwrap();
    for minute in 0..10 * 1_440 {
        let now_ms = START_MS + minute * 60_000;
        let _ = handle.start_charge("ada".as_key(), 1, Some(now_ms)).wait().unwrap();
        if minute >= 9 * 1_440 {
            let used = 20_000 - remaining(&plan, now_ms);
            assert!((1_440..=1_463).contains(&used), "{used} in minute {minute}");
        }
    }
}
for_stores!(ten_days_of_charges_count_at_most_a_64th_too_long:
    memory, folder, redis = "slow, needs redis", cluster = "slow", postgres, pgbouncer,
    swap = "slow", lossy_swap = "slow");
