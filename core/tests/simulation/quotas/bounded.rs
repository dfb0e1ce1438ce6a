//! Invariant 29: in an outage of an hour the list of unsent writes stays short, and the failed shard holds up no other.

use crate::history::History;
use crate::random::Random;
use crate::scenario::{Action, Fault, Handle, MANY_KEYS, Options, Outage, Part, START_MS, Scenario, StoreKind, Verb};
use crate::{seeds, simulate};
use ratelimit_core::Policy;
use ratelimit_core::driver::{OnFailure, Operation};

const LIMITS: [&str; 4] =
    ["9000/month", "900/second; 9000/month", "sliding 900/minute; 9000/month", "bucket 90 + 9/s; 9000/month"];
const HOUR_MS: u64 = 3_600_000;
const CHARGES: u64 = 1_000;
/// The charges of the last minute can each have a sum of their own, and the list is compacted when it has grown by a quarter.
const MAX_UNSENT: u64 = 60;
/// The second shard fails for this time in the middle of the hour.
const SHORT_OUTAGE_MS: u64 = 300_000;
/// The pause after a failed resend, and a second for the others.
const DRAIN_MS: u64 = 17_000;
/// A run takes as long as this many of the other simulations, so only one seed in so many has one.
const RARITY: u64 = 200;

fn scenario(random: &mut Random) -> Scenario {
    let outage =
        |shard, from_ms, for_ms| Outage { fault: Fault::DeadShard, shard, from_ms, until_ms: from_ms + for_ms };
    let options = Options {
        on_failure: random.pick(&[OnFailure::Local, OnFailure::Allow, OnFailure::Deny]),
        deadline_ms: 1_000,
        refusal_memory_ms: 1_000,
        lockout_ms: None,
        max_waiters: 10_000,
    };
    let mut charge = |index| {
        let parts = vec![Part { handle: 0, key: random.index(4), cost: 1 }];
        (START_MS + index * HOUR_MS / CHARGES, Action { verb: Verb::Charge, parts, ms: None })
    };
    Scenario {
        workload: (0..CHARGES).map(&mut charge).collect(),
        shards: 2,
        processes: 1,
        keys: 4,
        limits: vec![vec![Policy::parse_stack(random.pick(&LIMITS)).unwrap()]],
        handles: vec![Handle { process: 0, limit: 0, view: 0, options }],
        store_cap: MANY_KEYS,
        latency_ms: 1,
        skew_ms: 0,
        faults: Vec::new(),
        outages: vec![outage(0, START_MS, HOUR_MS), outage(1, START_MS + HOUR_MS / 2, SHORT_OUTAGE_MS)],
        healed_ms: START_MS + HOUR_MS,
        ..Scenario::setup(StoreKind::Connections, random)
    }
}

fn judge(history: &History<'_>) {
    assert!(history.leaks.is_empty(), "{:?} after {} requests", history.leaks, history.requests.len());
    assert!((1..=MAX_UNSENT).contains(&history.most_unsent), "invariant 29 bounded: {} writes", history.most_unsent);
    let scenario = history.scenario;
    for outage in &scenario.outages {
        let is_here = |key| scenario.shard(key) == outage.shard;
        let made =
            history.calls.iter().filter(|call| call.is(&[Verb::Charge]) && is_here(Some(call.action.parts[0].key)));
        let arrived =
            history.requests.iter().filter(|it| is_here(it.key) && it.applied.ms <= outage.until_ms + DRAIN_MS);
        let permits = arrived
            .map(|it| if let Operation::Charge { cost, .. } = it.operation { cost.into() } else { it.amended() });
        let owed = made.filter(|call| call.started.ms < outage.until_ms + DRAIN_MS - 1_000).count();
        let permits = usize::try_from(permits.sum::<i64>()).unwrap();
        assert!(permits >= owed, "invariant 29 bounded: {permits} of {owed} permits have arrived after {outage:?}");
    }
}

#[test]
fn an_outage_of_an_hour_is_bounded() {
    seeds::run((0..4).map(|index| index * RARITY), |seed| {
        if seed.is_multiple_of(RARITY) {
            simulate(scenario, seed, judge);
        }
    });
}
