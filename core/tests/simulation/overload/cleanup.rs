//! The pace of rollbacks, tombstones and resent releases.

use super::client::Store;
use super::directed::{LARGE, SMALL, burst, steady, world};
use super::world::{Setup, World};
use std::time::Duration;

#[test]
fn rollbacks_neither_starve_nor_crowd_out_checks() {
    let mut world = world(SMALL);
    burst(&mut world, 400);
    world.runtime.run_for(4_000);
    assert!(steady(&mut world, 70, 1) >= 99);
    world.traffic(125, 25);
    assert!((100..400).all(|key| world.used(&key.to_string()) == 0));
}

#[test]
fn an_attempt_that_was_never_sent_leaves_no_tombstone() {
    let mut world = world(Setup { store: Store::Postgres { batch: 64 }, job_ms: Some(50), keys: 1, ..LARGE });
    world.server().stall_until(3_000);
    world.traffic(500, 5);
    // 1,000 attempts have timed out. A few rounds are sent before the queue reports their outcomes.
    let tombstones = world.server().tombstones;
    assert!(tombstones < 10, "{tombstones}");
    world.runtime.run_for(100);
    assert_eq!(world.used("0"), 0);
}

#[test]
fn late_leases_are_released_once() {
    for store in [Store::Redis, Store::Through] {
        let mut world = world(Setup { store, job_ms: Some(50), ..SMALL });
        let _keeps_renewer_running = world.hold("ada");
        burst(&mut world, 400);
        world.runtime.run_for(9_000);
        assert!((0..400).all(|key| world.used(&key.to_string()) == 0), "{store:?}");
        let operations = world.server().work_us / 10_000;
        assert!(operations < 880, "{store:?}: {operations}");
    }
}

#[test]
fn thousands_of_releases_follow_an_outage_within_a_second() {
    let world = world(Setup { job_ms: Some(0), ..LARGE });
    let leases = Vec::from_iter((0..3_000).map(|number| world.hold(&(number % 100).to_string())));
    world.server().distance_ms = 50;
    world.server().stall_until(world.runtime.now_ms() + 3_000);
    world.runtime.run_for(2_000);
    drop(leases);
    world.runtime.run_for(2_000);
    assert!((0..100).all(|key| world.used(&key.to_string()) == 0));
}

/// Starts jobs whose puts are executed, and then lose their replies.
fn lose_attempts(world: &mut World, count: u64) {
    world.server().loses_replies = true;
    for key in 0..count {
        world.call(key.to_string());
    }
    world.runtime.run_for(world.setup.distance_ms + 1);
    world.server().loses_replies = false;
}

#[test]
fn tombstones_leave_room_for_jobs() {
    let mut world = world(Setup { job_ms: Some(50), capacity: 1_000_000, ..SMALL });
    lose_attempts(&mut world, 300);
    world.server().operation_us = 10_000;
    assert_eq!(steady(&mut world, 35, 20), 100);
    assert_eq!(world.server().tombstones, 300);
}

#[test]
fn an_idle_distant_store_gets_its_tombstones_soon() {
    let mut world = world(Setup { job_ms: Some(50), capacity: 1_000_000, distance_ms: 150, ..SMALL });
    lose_attempts(&mut world, 1_000);
    world.runtime.run_for(2_000);
    assert_eq!(world.server().tombstones, 1_000);
}

#[test]
fn a_release_passes_a_queue_that_is_full_of_tombstones() {
    let mut world = world(Setup { job_ms: Some(50), capacity: u64::MAX, ..SMALL });
    let lease = world.hold("ada");
    lose_attempts(&mut world, 20_000);
    world.server().is_unreachable = true;
    drop(lease);
    world.server().is_unreachable = false;
    world.server().operation_us = 10_000;
    world.runtime.run_for(400);
    assert_eq!(world.used("ada"), 0);
}

#[test]
fn a_busy_store_is_resent_releases_at_the_pace_of_its_replies() {
    let world = world(Setup { job_ms: Some(0), ..LARGE });
    let leases = Vec::from_iter((0..1_500).map(|key| world.hold(&key.to_string())));
    world.server().is_unreachable = true;
    drop(leases);
    world.server().is_unreachable = false;
    world.server().operation_us = 10_000;
    world.server().work_us = 0;
    world.runtime.run_for(3_000);
    let releases = world.server().work_us / 10_000;
    assert!((512..800).contains(&releases), "{releases}");
}

#[test]
fn queued_rollbacks_follow_their_key_to_another_server() {
    let mut world = world(SMALL);
    burst(&mut world, 400);
    world.runtime.run_for(3_000);
    world.server().has_failed_over = true;
    world.runtime.run_for(9_000);
    assert!((100..400).all(|key| world.used(&key.to_string()) == 0));
}

#[test]
fn an_idle_distant_store_gets_its_queued_rollbacks_soon() {
    let mut world = world(Setup { capacity: 1_000, distance_ms: 300, ..SMALL });
    burst(&mut world, 3_000);
    world.runtime.run_for(14_000);
    assert!((700..3_000).all(|key| world.used(&key.to_string()) == 0));
}

#[test]
fn waiting_jobs_leave_room_for_releases() {
    for store in [Store::Redis, Store::Postgres { batch: 20 }, Store::Swap] {
        let mut world = world(Setup { store, job_ms: Some(50), ..SMALL });
        world.timeout = Duration::from_secs(60);
        let period = world.traffic(63, 25);
        let keys = Vec::from_iter(world.calls().iter().map(|call| call.key.clone()));
        world.traffic(63, 3);
        assert_eq!(keys.iter().filter(|key| world.used(key) > 0).count(), 0, "{store:?}");
        world.runtime.run_for(61_000);
        assert_eq!(world.share(&period), 100, "{store:?}");
    }
}
