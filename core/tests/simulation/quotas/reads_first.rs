//! Invariant 30: after an error, a user's client gets a write only once it has answered a read. A healthy server gets no
//! such read. These runs also hold invariant 27 against errors that prove nothing.

use super::never_higher::{judge_key, with_short_policies};
use crate::history::{History, NEVER, Request};
use crate::random::Random;
use crate::scenario::{Fault, Scenario, StoreKind};
use crate::{seeds, simulate};
use ratelimit_core::driver::Operation;
use ratelimit_testkit::sample;

fn scenario(random: &mut Random) -> Scenario {
    let mut scenario = with_short_policies(super::scenario_in(StoreKind::Client, random), random);
    scenario.faults.extend(random.subset(&[Fault::LostRequest, Fault::LostReply, Fault::ErrorReply]));
    scenario
}

/// Callers can be paused, but the server and the network work.
fn healthy_scenario(random: &mut Random) -> Scenario {
    let mut scenario = super::scenario_in(StoreKind::Client, random);
    scenario.faults.retain(|fault| *fault == Fault::PausedCaller);
    scenario.outages.clear();
    scenario.latency_ms = random.pick(&[0, 5, 100, 300]);
    scenario.has_steady_latency = true;
    scenario.handles.iter_mut().for_each(|handle| handle.options.deadline_ms = 1_000);
    scenario
}

fn is_write(request: &Request) -> bool {
    !matches!(request.operation, Operation::Remaining(()) | Operation::Decide { take: false, .. })
        && request.block_ms().is_none()
}

/// Returns whether a caller has read an error before a request was sent, and its process no reply since that one began.
fn follows_error(history: &History<'_>, request: &Request) -> bool {
    let earlier = || history.requests.iter().filter(|it| it.process == request.process && it.read < request.sent);
    let last_reply = earlier().filter(|it| !it.is_in_doubt()).map(|it| it.read).max();
    earlier().any(|it| it.is_in_doubt() && !it.is_late && Some(it.began) > last_reply)
}

/// Returns how many writes have followed a read, and how many keys invariant 27 has judged.
fn judge(history: &History<'_>) -> (usize, usize) {
    let writes = || history.requests.iter().filter(|it| is_write(it));
    for write in writes().filter(|it| it.began == it.sent) {
        assert!(
            !follows_error(history, write),
            "invariant 30 reads first: a write at {} follows an error\n{}",
            write.sent,
            history.trace_until(&history.calls[write.call], write.sent, usize::MAX)
        );
    }
    let judged_keys = (0..history.scenario.keys).filter(|key| judge_key(history, *key)).count();
    (writes().filter(|it| it.began != it.sent).count(), judged_keys)
}

#[test]
fn a_client_gets_a_read_first_and_leaves_no_policy_higher() {
    let (seeds, mut after_reads, mut judged_keys) = (sample(400), 0, 0);
    seeds::run(0..seeds, |seed| {
        let (writes, keys) = simulate(scenario, seed, judge);
        after_reads += writes;
        judged_keys += keys;
    });
    let is_covered = after_reads > seeds as usize && judged_keys > seeds as usize / 10;
    assert!(
        !seeds::are_fixed() || is_covered,
        "{after_reads} writes after reads, {judged_keys} keys with late charges"
    );
}

#[test]
fn a_healthy_server_gets_no_extra_read() {
    seeds::run(0..sample(200), |seed| {
        simulate(healthy_scenario, seed, |history| {
            if let Some(read) = history.requests.iter().find(|it| it.is_read()) {
                let trace = history.trace_until(&history.calls[read.call], NEVER, usize::MAX);
                panic!("invariant 30 reads first: a healthy server gets a read at {}\n{trace}", read.sent);
            }
        });
    });
}
