//! A sweep removes every row that has ended, and changes no decision.

use super::bounds::Ledger;
use super::policies::{MAX_NOW_MS, limit, min_limit, policies};
use super::world::{Call, KEYS, Step, Time, World, cases, worlds};
use proptest::prelude::*;
use ratelimit_core::Kind;

/// The latest time before each step at which a sweep comes before no later call: the least time from there on.
fn latest_sweeps(world: &World) -> Vec<u64> {
    let mut least_ms = u64::MAX;
    let mut latest: Vec<u64> = Vec::new();
    for step in world.steps.iter().rev() {
        least_ms = least_ms.min(step.now_ms());
        latest.push(least_ms);
    }
    latest.reverse();
    latest
}

proptest! {
    #![proptest_config(cases(400))]

    #[test]
    fn sweeps_at_any_moment_change_no_decision_at_or_after_them(
        world in worlds(Time::Free), earlier_ms in prop::collection::vec(prop_oneof![Just(0), 0..=50_u64], 1..10)
    ) {
        let (swept, plain) = (world.limiter(), world.limiter());
        let sweeps = latest_sweeps(&world).into_iter().zip(earlier_ms.iter().cycle());
        for (step, (latest_ms, earlier_ms)) in world.steps.iter().zip(sweeps) {
            swept.sweep_at(latest_ms.saturating_sub(*earlier_ms)).expect("the time is in range");
            prop_assert_eq!(step.run(&swept), step.run(&plain));
        }
        prop_assert_eq!(swept.stats(), plain.stats());
    }

    #[test]
    fn a_sweep_leaves_exactly_the_rows_that_are_in_use(world in worlds(Time::Free)) {
        let limiter = world.limiter();
        let mut ledgers: Vec<(u64, Ledger)> = (0..KEYS).map(|_| (0, Ledger::default())).collect();
        for step in &world.steps {
            let (Some(call), Some(decision)) = (step.call(), step.run(&limiter)) else { continue };
            if decision.is_allowed() {
                let (clock, ledger) = &mut ledgers[usize::from(call.key)];
                *clock = decision.at_ms;
                ledger.add(decision.at_ms, call.cost);
            }
            let (before, removed) = (limiter.len(), limiter.sweep_at(call.now_ms).expect("the time is in range"));
            prop_assert_eq!(limiter.len(), before - removed);
            // A key that never called is decided at the sweep time.
            let sweep_time = limiter.peek_at("nobody", 0, 1).expect("the numbers are in range").at_ms;
            let is_in_use = |(clock, ledger): &&(u64, Ledger)| {
                *clock > sweep_time
                    || world.policies.iter().any(|policy| ledger.room(policy, sweep_time) < limit(policy))
            };
            prop_assert_eq!(limiter.len(), ledgers.iter().filter(is_in_use).count() as u64, "after {:?}", decision);
        }
    }

    /// After a full refund it has its full limit. But without the row an earlier time could come back.
    #[test]
    fn a_row_ahead_of_the_sweep_time_stays(
        policies in policies(), now_ms in 1..=1_000_000_u64, earlier_ms in 1..=50_u64, number in any::<u64>()
    ) {
        let world = World { policies, steps: Vec::new() };
        let call = Call { key: 0, now_ms, cost: 1 + number % min_limit(&world.policies) };
        let early = Call { now_ms: now_ms.saturating_sub(earlier_ms), ..call.clone() };
        let limiter = world.limiter();
        let decision = call.check(&limiter);
        prop_assert_eq!(limiter.refund_at([0], &decision, now_ms), Ok(decision.cost));
        prop_assert_eq!((limiter.sweep_at(early.now_ms), limiter.len()), (Ok(0), 1));
        prop_assert_eq!(early.peek(&limiter).at_ms, now_ms);
        prop_assert_eq!((limiter.sweep_at(now_ms), limiter.len()), (Ok(1), 0));
    }

    /// Only the first one of each world, because the calls that try it begin sweeps.
    #[test]
    fn a_saturated_call_finds_room_at_its_retry_if_a_row_has_ended(
        world in worlds(Time::Forward), max_identities in 1..=2_u64
    ) {
        let limiter = world.limiter_of(max_identities);
        let decide = |step: &Step| Some((step.call()?.clone(), step.run(&limiter)?));
        let saturated = world.steps.iter().filter_map(decide).find(|(_, decision)| decision.kind == Kind::Saturated);
        prop_assert!(limiter.len() <= max_identities);
        let Some((call, decision)) = saturated else { return Ok(()) };
        prop_assert_eq!(limiter.len(), max_identities, "saturated, yet there was room");
        let wait_ms = decision.retry_after_ms.expect("a saturated call can be retried");
        let retry = Call { now_ms: call.now_ms + wait_ms, ..call.clone() };
        prop_assert!(wait_ms > 0);
        if retry.now_ms > MAX_NOW_MS {
            return Ok(());
        }
        if wait_ms > 1_000 {
            // The wait ends when the first row ends. A shorter one is a pause between two sweeps.
            let early = Call { now_ms: retry.now_ms - 1, ..retry.clone() }.peek(&limiter);
            prop_assert_eq!((early.kind, early.retry_after_ms), (Kind::Saturated, Some(1)));
        }
        if retry.peek(&limiter).kind == Kind::Saturated {
            prop_assert_eq!(limiter.sweep_at(retry.now_ms), Ok(0), "saturated, yet a row had ended");
        }
    }
}
