//! Refunds and settlements of decisions that the store has not granted.

use super::{charge, recover, refund, refused, resend_after_a_call, settle, start_resend, used};
use crate::supervisor::world::{World, done};
use ratelimit_core::driver::OnFailure::{Allow, Deny, Local};
use ratelimit_core::driver::{Failure, Operation, Transport};
use ratelimit_core::{AsKey, DecidedBy, Decision};
use std::task::Waker;

#[test]
fn a_job_that_the_fallback_granted_costs_its_true_amount_in_the_store_and_in_the_fallback() {
    for (cost, change) in [(0, -1000), (10, -990), (1000, 0), (1500, 500)] {
        for is_back in [false, true] {
            let world = World::new("10000/day", Local);
            world.lose_connections(5);
            let estimate = done(&mut world.check("ada", 1000));
            if is_back {
                recover(&world);
            }
            assert_eq!(settle(&world, &estimate, cost.into(), None), change);
            if !is_back {
                assert_eq!(done(&mut world.check("ada", 1)).remaining, 9_999 - cost);
                recover(&world);
            }
            world.answer_all();
            assert_eq!(used(&world), cost);
        }
    }
}

#[test]
fn a_refund_or_rollback_of_the_fallbacks_permits_leaves_the_store_alone() {
    let world = World::new("10000/day", Local);
    let _ = world.checked("ada", 5000);
    world.lose_connections(5);
    refund(&world, done(&mut world.check("ada", 4000)));
    drop(world.handle.roll_back("ada".as_key(), done(&mut world.check("ada", 300)), None, i64::MAX));
    recover(&world);
    assert_eq!(used(&world), 5000);
}

#[test]
fn settling_replaces_a_late_grant() {
    for (on_failure, decided_by) in [(Allow, DecidedBy::Nobody), (Local, DecidedBy::Local)] {
        for (cost, has_arrived) in [(0, false), (10, false), (10, true), (1500, false), (1500, true)] {
            let world = World::new("10000/day", on_failure);
            let mut check = world.check("ada", 1000);
            world.advance(1_000);
            let estimate = done(&mut check);
            assert_eq!(estimate.decided_by, decided_by);
            if has_arrived {
                recover(&world);
                assert_eq!(used(&world), 1000);
            }
            settle(&world, &estimate, cost.into(), None);
            recover(&world);
            assert_eq!(used(&world), cost);
        }
    }
}

#[test]
fn a_late_grant_keeps_a_job_in_the_day_although_its_second_has_ended() {
    let world = World::new("100000/day; 5000/second", Local);
    let mut check = world.check("ada", 1000);
    world.advance(1_000);
    assert_eq!(settle(&world, &done(&mut check), 800, None), -200);
    world.advance(2_000);
    recover(&world);
    assert_eq!(used(&world), 800);
}

#[test]
fn a_job_is_charged_if_its_late_grant_never_comes() {
    for (cost, is_denied) in [(10, false), (1500, false), (10, true)] {
        let world = World::new("10000/day", Local);
        let before = if is_denied { world.checked("ada", 9500).cost } else { 0 };
        let mut check = world.check("ada", 1000);
        world.advance(1_000);
        settle(&world, &done(&mut check), cost.into(), None);
        world.run_tasks();
        world.answer(0, if is_denied { None } else { refused() });
        recover(&world);
        assert_eq!(used(&world), before + cost);
    }
}

#[test]
fn a_job_that_outlasts_the_window_of_the_fallbacks_grant_costs_the_next_one_only_its_excess() {
    for (cost, excess) in [(900, 0), (1200, 200)] {
        let world = World::new("10000/minute", Local);
        world.lose_connections(5);
        let estimate = done(&mut world.check("ada", 1000));
        world.advance(60_000);
        recover(&world);
        assert_eq!(settle(&world, &estimate, cost, None), i64::from(excess));
        assert_eq!(used(&world), excess);
    }
}

#[test]
fn a_refund_cancels_a_degraded_charge_before_during_and_after_its_resend() {
    let moments: [fn(&World, Decision); 4] = [
        refund,
        |world, charged| {
            start_resend(world);
            refund(world, charged);
        },
        |world, charged| {
            start_resend(world);
            refund(world, charged);
            world.answer(0, refused());
        },
        |world, charged| {
            recover(world);
            assert_eq!(used(world), 107);
            refund(world, charged);
        },
    ];
    for on_failure in [Local, Deny] {
        for refund_at_moment in moments {
            let world = World::new("10000/day", on_failure);
            let _ = world.checked("ada", 100);
            refund_at_moment(&world, charge(&world, 7, refused()));
            recover(&world);
            assert_eq!(used(&world), 100);
        }
    }
}

#[test]
fn settling_in_an_outage_lifts_the_stores_last_denial() {
    let world = World::new("1000/day", Local);
    let estimate = world.checked("ada", 1000);
    assert!(!world.checked("ada", 10).is_allowed());
    world.lose_connections(5);
    assert!(!done(&mut world.check("ada", 10)).is_allowed());
    settle(&world, &estimate, 10, None);
    assert!(done(&mut world.check("ada", 10)).is_allowed());
}

#[test]
fn a_check_whose_reply_is_lost_is_not_charged_again() {
    let world = World::new("10000/day", Local);
    let check = Operation::Decide { key: "ada".as_key(), cost: 100, take: true };
    let estimate = world.failed(check, Failure::Error("connection reset".into()));
    world.advance(600_000);
    settle(&world, &estimate, 130, None);
    recover(&world);
    assert_eq!(used(&world), 30);
}

#[test]
fn a_refund_of_a_charge_in_doubt_frees_no_other_permits() {
    let reset = || Some(Failure::Error("connection reset".into()));
    for is_resent in [false, true] {
        let world = World::new("10000/day", Local);
        let _ = world.checked("ada", 1000);
        let charged = charge(&world, 800, if is_resent { refused() } else { reset() });
        if is_resent {
            start_resend(&world);
            world.answer(0, reset());
        }
        refund(&world, charged);
        recover(&world);
        assert_eq!(used(&world), 1000);
    }
}

#[test]
fn settling_a_degraded_charge_leaves_its_true_cost_before_during_and_after_its_resend() {
    let moments: [fn(&World); 3] = [|_| {}, start_resend, recover];
    for policy in ["10000/day", "sliding 10000/day"] {
        for wait in moments {
            let world = World::new(policy, Local);
            world.advance(5_000);
            let charges = [charge(&world, 30, refused()), charge(&world, 500, refused())];
            wait(&world);
            settle(&world, &charges[1], 100, None);
            recover(&world);
            assert_eq!(used(&world), 130);
        }
    }
}

#[test]
fn settling_a_degraded_estimate_waits_for_a_working_store() {
    let world = World::new("10000/day", Local);
    world.lose_connections(5);
    let estimate = done(&mut world.check("ada", 200));
    recover(&world);
    let mut call = world.handle.start_settle("ada".as_key(), &estimate, 100, None);
    assert!(call.poll(Waker::noop()).into_result().is_err());
    world.answer_all();
    assert!(call.poll(Waker::noop()).into_result().is_ok());
    assert_eq!(used(&world), 100);
}

#[test]
fn a_job_whose_check_was_a_failed_probe_is_charged() {
    let world = World::over(Transport::Shards(1), "10000/day", Local);
    let check = Operation::Decide { key: "ada".as_key(), cost: 200, take: true };
    let fail = || world.failed(check, Failure::Error("no such socket".into()));
    (0..5).for_each(|_| _ = fail());
    world.advance(1_000);
    settle(&world, &fail(), 100, None);
    world.advance(1_000);
    resend_after_a_call(&world);
    assert_eq!(used(&world), 100);
}

#[test]
fn a_bucket_returns_all_of_a_resent_charge() {
    let world = World::new("bucket 1000 + 10/second", Local);
    let charged = charge(&world, 900, refused());
    recover(&world);
    assert!(used(&world) > 600);
    settle(&world, &charged, 0, None);
    world.answer_all();
    assert_eq!(used(&world), 0);
}

#[test]
fn a_charge_that_was_a_failed_probe_stays_in_doubt() {
    let world = World::over(Transport::Shards(1), "10000/day", Local);
    let fail = || charge(&world, 200, Some(Failure::Error("connection reset".into())));
    (0..5).for_each(|_| _ = fail());
    world.advance(1_000);
    settle(&world, &fail(), 230, None);
    world.advance(1_000);
    resend_after_a_call(&world);
    assert_eq!(used(&world), 30);
}
