//! Invariant 28: each permit of a charge or refund that the store lacks is named in a warning.

use super::{is_in_doubt, true_cost, used};
use crate::history::{History, NEVER, Slot};
use crate::random::Random;
use crate::scenario::{Fault, Scenario};
use crate::{seeds, simulate};
use ratelimit_testkit::sample;

fn scenario(random: &mut Random) -> Scenario {
    let mut scenario = super::scenario(random);
    scenario.faults.extend(random.subset(&[Fault::LostRequest, Fault::LostReply, Fault::ErrorReply]));
    scenario
}

#[derive(Debug, Default)]
pub(super) struct Permits {
    charged: i64,
    pub(super) refunded: i64,
}

/// Returns the permits that the warnings and the exit of a process say the store may lack.
pub(super) fn reported(history: &History<'_>, process: usize) -> Permits {
    let mut total = Permits::default();
    let warnings = history.warnings.iter().filter(|warning| warning.process == process).map(|warning| &warning.text);
    for warning in warnings.chain(&history.exit_reports[process]) {
        let Some((_, text)) = warning.split_once(" may lack ") else { continue };
        let mut numbers = text.split(' ').filter_map(|word| word.parse::<i64>().ok());
        total.charged += numbers.next().unwrap();
        total.refunded += numbers.next().unwrap();
    }
    total
}

/// Returns whether the store lacks any write of the process.
fn judge(history: &History<'_>, process: usize) -> bool {
    let (mut missing, mut last_calls) = (Permits::default(), Vec::new());
    for key in 0..history.scenario.keys {
        let slot = Slot { process, limit: 0, key };
        let Some(cost) = true_cost(history, slot) else { continue };
        let requests: Vec<_> = history.requests_for(slot).collect();
        let unread_checks: Vec<_> = requests.iter().copied().filter(|it| it.is_check() && is_in_doubt(it)).collect();
        missing.charged += (cost - used(&requests)).max(0);
        missing.refunded += (used(&requests) - used(&unread_checks) - cost).max(0);
        last_calls.extend(history.calls_for(slot).last().filter(|_| cost != used(&requests)));
    }
    let reported = reported(history, process);
    assert!(
        missing.charged <= reported.charged && missing.refunded <= reported.refunded,
        "invariant 28 accounted: the store lacks {missing:?} of process {process}, and the warnings name {reported:?}\n{}",
        last_calls.iter().map(|last| history.trace_until(last, NEVER, usize::MAX)).collect::<Vec<_>>().join("\n")
    );
    missing.charged + missing.refunded > 0
}

#[test]
fn each_missing_permit_is_in_a_warning() {
    let (seeds, mut lossy) = (sample(400), 0);
    seeds::run(0..seeds, |seed| {
        let judge_all =
            |history: &History<'_>| (0..history.scenario.processes).filter(|it| judge(history, *it)).count();
        lossy += simulate(scenario, seed, judge_all);
    });
    assert!(!seeds::are_fixed() || lossy > seeds as usize / 2, "only {lossy} processes lost a write");
}
