//! The fault of one key whose requests all fail, and its part of invariant 2: the store still decides the other keys.

use crate::history::History;
use crate::network::Network;
use crate::random::Random;
use crate::scenario::{Fault, MANY_KEYS, Scenario, StoreKind};
use crate::{reports, seeds, simulate};
use ratelimit_testkit::sample;

const FAILING_KEY: usize = 0;

/// Returns how a request fails because of its key: as for a value that a column rejects, or for a locked row.
pub(crate) fn fault(network: &mut Network, key: Option<usize>) -> Option<Fault> {
    let Scenario { faults, healed_ms, store, .. } = &*network.scenario;
    if key != Some(FAILING_KEY) || !faults.contains(&Fault::FailingKey) || network.now_ms() > *healed_ms {
        return None;
    }
    match store {
        // A request that hangs would occupy a connection or a slot, which other keys need.
        StoreKind::Connections | StoreKind::Swap => Some(Fault::ErrorReply),
        _ => Some(network.random.pick(&[Fault::ErrorReply, Fault::ErrorReply, Fault::LostRequest])),
    }
}

/// Returns a scenario that has no other fault.
fn scenario(random: &mut Random) -> Scenario {
    use StoreKind::*;
    let store = random.pick(&[Function, Function, Counts, Client, Swap, Connections]);
    let scenario = Scenario {
        keys: 2 + random.index(2),
        latency_ms: random.pick(&[0, 1]),
        store_cap: MANY_KEYS,
        faults: vec![Fault::FailingKey],
        ..Scenario::setup(store, random)
    };
    scenario.filled(random)
}

fn judge(history: &History<'_>) {
    for made in history.deliveries().filter(|made| made.slot.key != FAILING_KEY) {
        // A call that waits for several keys depends on all of them.
        let is_affected = made.call.waits() && made.call.action.parts.iter().any(|part| part.key == FAILING_KEY);
        assert!(
            !made.decision.degraded || is_affected,
            "invariant 2 fail open: the store decides the other keys\n{:?}\n{}",
            history.scenario.store,
            history.trace(made.call, 10)
        );
    }
    if let Some((rule, report)) = reports(history).pop_first() {
        panic!("invariant {rule}\n{report}");
    }
}

#[test]
fn a_failure_of_one_key_leaves_other_keys_limited() {
    seeds::run(0..sample(160), |seed| simulate(scenario, seed, judge));
}
