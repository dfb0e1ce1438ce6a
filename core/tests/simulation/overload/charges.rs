//! The pattern "read, then charge" while reads are shed.

use super::client::Store;
use super::directed::{SMALL, world};
use super::world::{Setup, World, start};
use ratelimit_core::driver::{Executor, OnFailure, Operation, Supervisor};
use ratelimit_core::{AsKey, DecidedBy, KeyRef, Policy};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

const QUOTA: u32 = 20;
const OVERLOAD_S: u64 = 90;
const LOCAL: Setup = Setup { on_failure: OnFailure::Local, ..SMALL };
const STORES: [Store; 3] = [Store::Redis, Store::Through, Store::Postgres { batch: 16 }];

fn peek() -> Operation<KeyRef<'static>> {
    Operation::Decide { key: "ada".as_key(), cost: 1, take: false }
}

fn charge(cost: u32) -> Operation<KeyRef<'static>> {
    Operation::Charge { key: "ada".as_key(), cost }
}

fn quota(world: &World, process: usize) -> Arc<Supervisor> {
    let policies = [Policy::fixed_window(QUOTA.into(), Duration::from_secs(3_600))];
    Arc::new(world.processes[process].limiter.with_policies(&policies).unwrap())
}

/// Returns how many uses pass during an overload. Each pair of processes reads in the first, and charges in the second.
fn uses(setup: Setup, read: Operation<KeyRef<'static>>, pairs: &[(usize, usize)]) -> u32 {
    let mut world = world(setup);
    world.traffic(150, 10);
    let passed = Arc::new(AtomicU32::new(0));
    let ends_ms = world.runtime.now_ms() + OVERLOAD_S * 1_000;
    for &(reader, charger) in pairs {
        let (reader, charger) = (quota(&world, reader), quota(&world, charger));
        let (runtime, passed) = (world.runtime.clone(), Arc::clone(&passed));
        world.runtime.start(async move {
            while runtime.now_ms() < ends_ms {
                if runtime.finish(start(&reader, read)).await.permits() > 0 {
                    passed.fetch_add(1, Relaxed);
                    runtime.finish(start(&charger, charge(1))).await;
                }
                runtime.sleep(100).await;
            }
        });
    }
    let period = world.traffic(200, OVERLOAD_S);
    assert!(world.share(&period) < 90, "checks must be shed");
    passed.load(Relaxed)
}

#[test]
fn each_process_adds_at_most_one_limit() {
    for store in STORES {
        for read in [peek(), Operation::Remaining("ada".as_key())] {
            for pairs in [&[(0, 0)][..], &[(0, 0), (1, 1)]] {
                let processes = pairs.len();
                let passed = uses(Setup { store, processes, ..LOCAL }, read, pairs);
                let bound = (u32::try_from(processes).unwrap() + 1) * QUOTA;
                assert!((QUOTA..=bound).contains(&passed), "{passed} with {processes} in {store:?}, {read:?}");
            }
        }
    }
}

#[test]
fn a_denied_peek_stays_denied_if_another_process_charges() {
    for store in STORES {
        let passed = uses(Setup { store, processes: 2, ..LOCAL }, peek(), &[(0, 1)]);
        assert!((QUOTA..=2 * QUOTA).contains(&passed), "{passed} in {store:?}");
    }
}

#[test]
fn a_healthy_store_leaves_nothing_for_the_fallback() {
    let world = world(LOCAL);
    let quota = quota(&world, 0);
    let run = |operation| world.runtime.block_on(start(&quota, operation)).decision();
    assert_eq!(run(charge(QUOTA)).remaining, 0);
    assert!(!run(peek()).is_allowed());
    world.server().stall_until(world.runtime.now_ms() + 5_000);
    let decision = run(peek());
    assert_eq!((decision.decided_by, decision.remaining), (DecidedBy::Local, QUOTA - 1));
}

#[test]
fn a_peek_that_was_denied_in_an_overload_denies_no_check_afterwards() {
    let world = shedding_world();
    let (own, other) = (quota(&world, 0), quota(&world, 1));
    world.runtime.block_on(start(&other, charge(QUOTA)));
    assert_eq!(world.runtime.block_on(start(&own, peek())).decision().decided_by, DecidedBy::Store);
    world.runtime.block_on(start(&other, Operation::Reset("ada".as_key())));
    let check = Operation::Decide { key: "ada".as_key(), cost: 1, take: true };
    let decision = world.runtime.block_on(start(&own, check)).decision();
    assert!(decision.is_allowed() && !decision.degraded, "{decision:?}");
}

/// Returns a world that is shedding, and whose backlog has just drained.
fn shedding_world() -> World {
    let mut world = world(Setup { processes: 2, ..LOCAL });
    world.traffic(200, 20);
    world.runtime.run_for(1_000);
    world
}

/// Returns whether a peek is allowed while the store replies to nothing.
fn is_allowed_without_store(world: &World, quota: &Arc<Supervisor>) -> bool {
    world.server().stall_until(world.runtime.now_ms() + 5_000);
    let decision = world.runtime.block_on(start(quota, peek())).decision();
    assert!(decision.degraded);
    decision.is_allowed()
}

#[test]
fn the_fallback_denies_a_key_that_is_used_up_until_its_charge_is_refunded() {
    for is_refunded in [false, true] {
        let world = shedding_world();
        let quota = quota(&world, 0);
        let decision = world.runtime.block_on(start(&quota, charge(QUOTA))).decision();
        if is_refunded {
            world.runtime.block_on(start(&quota, Operation::Refund { key: "ada".as_key(), decision }));
        }
        assert_eq!(is_allowed_without_store(&world, &quota), is_refunded);
    }
}

#[test]
fn a_denied_peek_replaces_the_denial_of_a_larger_cost() {
    for take in [false, true] {
        let world = shedding_world();
        let (own, other) = (quota(&world, 0), quota(&world, 1));
        world.runtime.block_on(start(&other, charge(10)));
        world.runtime.block_on(start(&own, Operation::Decide { key: "ada".as_key(), cost: 15, take }));
        world.runtime.block_on(start(&other, charge(10)));
        world.runtime.block_on(start(&own, peek()));
        assert!(!is_allowed_without_store(&world, &own));
    }
}

#[test]
fn the_jobs_that_were_shed_are_charged_without_adding_to_the_backlog() {
    let world = shedding_world();
    let limiter = &world.processes[0].limiter;
    let check = || start(limiter, Operation::Decide { key: "ada".as_key(), cost: 10, take: true });
    let checks: Vec<_> = (0..300).map(|_| check()).collect();
    let mut estimates: Vec<_> = checks.into_iter().map(|check| world.runtime.block_on(check).decision()).collect();
    estimates.sort_by_key(|estimate| !estimate.degraded);
    assert!(estimates[100].degraded, "checks must be shed");
    for estimate in &estimates {
        let began_ms = world.runtime.now_ms();
        world.runtime.block_on(limiter.start_settle("ada".as_key(), estimate, 1, None)).unwrap();
        assert_eq!(world.runtime.now_ms() == began_ms, estimate.degraded, "only the store's own grants are sent now");
    }
    world.runtime.run_for(30_000);
    assert_eq!(world.used("ada"), 300);
}
