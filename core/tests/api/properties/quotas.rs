//! What holds with views, debt and blocks.

use super::policies::{MAX_NOW_MS, MAX_PERMITS, bucket, ms};
use super::world::{Call, Time, World, cases, worlds, worlds_of};
use proptest::prelude::*;
use ratelimit_core::{Decision, Kind, Limiter, Policy};

const IN_RANGE: &str = "the numbers are in range";

/// What is done in place of a world's check.
#[derive(Clone, Copy, Debug)]
enum Act {
    Check,
    /// A check in a view whose windows have this limit.
    View(u64),
    /// A charge of so many times the cost.
    Charge(u64),
    /// A check that is settled to so many halves of its cost.
    Settle(u64),
    Block(u64),
}

fn acts() -> impl Strategy<Value = Vec<Act>> {
    let act = prop_oneof![
        4 => Just(Act::Check),
        4 => (1..12_u64).prop_map(Act::View),
        2 => prop_oneof![9 => 1..5_u64, 1 => Just(MAX_PERMITS)].prop_map(Act::Charge),
        2 => (0..6_u64).prop_map(Act::Settle),
        1 => (1..100_u64).prop_map(Act::Block),
    ];
    prop::collection::vec(act, 40)
}

impl Act {
    fn view(self, limiter: &Limiter) -> Limiter {
        let mut policies = limiter.policies().to_vec();
        for policy in &mut policies {
            if let (Act::View(new), Policy::FixedWindow { limit, .. } | Policy::SlidingWindow { limit, .. }) =
                (self, policy)
            {
                *limit = new;
            }
        }
        limiter.with_policies(&policies).expect(IN_RANGE)
    }

    /// Returns the decision, and the change of a settlement.
    fn run(self, call: &Call, limiter: &Limiter) -> (Decision, i64) {
        let Call { key, now_ms, cost } = *call;
        match self {
            Act::Check => (call.check(limiter), 0),
            Act::View(_) => (call.check(&self.view(limiter)), 0),
            Act::Charge(times) => (limiter.charge_at([key], now_ms, MAX_PERMITS.min(cost * times)).expect(IN_RANGE), 0),
            Act::Block(ms) => (limiter.block_at([key], now_ms, ms).expect(IN_RANGE), 0),
            Act::Settle(halves) => {
                let held = call.check(limiter);
                (held, limiter.settle_at([key], &held, now_ms, MAX_PERMITS.min(cost * halves / 2)).expect(IN_RANGE))
            }
        }
    }
}

/// Runs a world on two limiters, and disturbs one of them before each call.
fn verify_unnoticed(world: &World, acts: &[Act], disturb: impl Fn(&Limiter, u64)) -> Result<(), TestCaseError> {
    let (calm, disturbed) = (world.limiter(), world.limiter());
    for (call, act) in world.calls().zip(acts) {
        disturb(&disturbed, call.now_ms);
        prop_assert_eq!(act.run(call, &calm), act.run(call, &disturbed), "{:?} as {:?}", call, act);
    }
    Ok(())
}

proptest! {
    #![proptest_config(cases(200))]

    #[test]
    fn waits_are_exact(world in worlds(Time::Free), acts in acts()) {
        for (index, (call, act)) in world.calls().zip(&acts).enumerate().step_by(3) {
            // Looks at later times start sweeps, so each needs the world anew.
            let limiter = world.limiter();
            world.calls().zip(&acts).take(index + 1).for_each(|(call, act)| _ = act.run(call, &limiter));
            let view = act.view(&limiter);
            let made = call.peek(&view);
            let (Kind::Denied, Some(retry_ms)) = (made.kind, made.retry_after_ms) else { continue };
            prop_assert!(0 < made.reset_after_ms && made.reset_after_ms <= retry_ms && retry_ms < 1 << 53);
            let (wait_ms, cost) =
                if index % 2 == 0 { (retry_ms, call.cost) } else { (made.reset_after_ms, u64::from(made.remaining) + 1) };
            let due_ms = call.now_ms + wait_ms;
            if due_ms <= MAX_NOW_MS {
                let kinds = [due_ms - 1, due_ms].map(|now_ms| Call { now_ms, cost, ..*call }.check(&view).kind);
                prop_assert_eq!(kinds, [Kind::Denied, Kind::Allowed], "call {}: {:?}", index, made);
            }
        }
    }

    #[test]
    fn sweeps_change_no_decision(world in worlds(Time::Forward), acts in acts()) {
        verify_unnoticed(&world, &acts, |limiter, now_ms| _ = limiter.sweep_at(now_ms).unwrap())?;
    }

    #[test]
    fn saving_and_restoring_changes_no_decision(world in worlds(Time::Forward), acts in acts()) {
        verify_unnoticed(&world, &acts, |limiter, now_ms| _ = limiter.restore_at(&limiter.save(), now_ms).unwrap())?;
    }

    #[test]
    fn a_check_that_is_settled_to_nothing_changes_no_decision(world in worlds(Time::Forward), acts in acts()) {
        verify_unnoticed(&world, &acts, |limiter, now_ms| {
            let (held, change) = Act::Settle(0).run(&Call { key: 0, now_ms, cost: 1 }, limiter);
            assert_eq!(change, -i64::from(held.is_allowed()));
        })?;
    }

    /// In any span a bucket admits at most its capacity, its refill, and what an older decision gave back.
    #[test]
    fn true_costs_stay_within_the_bound_of_a_bucket(
        world in worlds_of(bucket().prop_map(|policy| vec![policy]), Time::Forward),
        thirds in prop::collection::vec(0..=3_u64, 40),
    ) {
        let Policy::TokenBucket { capacity, refill, refill_period } = world.policies[0] else { unreachable!() };
        let (limiter, mut held, mut grants) = (world.limiter(), None, Vec::new());
        // Each grant is settled after the next one.
        for (call, thirds) in world.calls().zip(thirds) {
            let (made, cost) = (Call { key: 0, ..*call }.check(&limiter), call.cost * thirds / 3);
            if made.is_allowed() {
                let mut unused = 0;
                if let Some((older, cost)) = held.replace((made, cost)) {
                    unused = u64::from(older.cost) - cost;
                    let change = limiter.settle_at([0], &older, call.now_ms, cost).unwrap();
                    prop_assert!(change <= 0 && change.unsigned_abs() <= unused);
                }
                grants.push((call.now_ms, cost, unused));
            }
        }
        for (first, &(start_ms, _, given_back)) in grants.iter().enumerate() {
            let mut admitted = 0;
            for &(at_ms, cost, _) in &grants[first..] {
                admitted += cost;
                let refilled = u128::from(at_ms - start_ms) * u128::from(refill) / u128::from(ms(refill_period));
                prop_assert!(u128::from(admitted) <= u128::from(capacity + given_back) + refilled, "{grants:?}");
            }
        }
    }
}
