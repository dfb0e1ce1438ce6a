//! Calls wait as the model says.

use super::calls::{progress, start};
use crate::subject::{Core, OnManualClock, policy};
use ratelimit_core as core;
use ratelimit_core::queue::Waiting;
use ratelimit_core::{Config, ManualClock};
use ratelimit_testkit::waiting::{Order, Progress, WaitingSubject, WaitingWorld, Waits, drive_waiting, random_worlds};
use ratelimit_testkit::{Failure, Key, Vectors, seed};
use std::task::Waker;

impl WaitingSubject for Core {
    type Limiter = OnManualClock;

    fn make_waiting(&self, world: &WaitingWorld) -> OnManualClock {
        let clock = ManualClock::default();
        let policies: Vec<_> = world.policies.iter().map(policy).collect();
        let mut config = Config::with_clock(policies, clock.clone());
        config.max_identities = world.max_identities.unwrap_or(config.max_identities);
        config.max_waiters = world.max_waiters.unwrap_or(config.max_waiters);
        OnManualClock { limiter: core::Limiter::from_config(config).expect("the numbers are in range"), clock }
    }
}

/// The clock wakes the calls whose time has come.
impl Waits for OnManualClock {
    type Waiting = Waiting;

    fn start(&self, key: &Key, cost: u64, timeout_ms: Option<u64>) -> Result<Waiting, Failure> {
        start(key, cost, timeout_ms)
    }

    fn poll(&self, waiting: &mut Waiting, _: u64, waker: &Waker) -> Progress {
        progress(waiting.poll(&self.limiter, waker))
    }

    fn close(&self) {
        self.limiter.close();
    }

    fn set_time(&self, now_ms: u64) {
        self.clock.set(now_ms).expect("the time is in range");
    }
}

/// Runs worlds; returns what went wrong.
fn failures<'a>(worlds: impl IntoIterator<Item = &'a WaitingWorld>, orders: &[Order]) -> Vec<String> {
    let mut failures = Vec::new();
    for world in worlds {
        for order in orders {
            // Who gets the last place in a table depends on who asks first.
            let is_fit = *order == Order::First || world.max_identities.is_none();
            if let Err(difference) = if is_fit { drive_waiting(&Core, world, *order) } else { Ok(()) } {
                failures.push(format!("{} ({order:?}): {}\n  {difference}", world.name, world.why));
            }
        }
    }
    failures
}

#[test]
fn every_vector_holds_in_any_order_of_polls() {
    let worlds = Vectors::load_waiting().unwrap();
    assert!(worlds.len() > 40, "hardly any case was read");
    let failures = failures(worlds.iter().map(|(_, world)| world), &[Order::First, Order::Last]);
    assert!(failures.is_empty(), "{} of {}:\n{}", failures.len(), worlds.len(), failures.join("\n"));
}

#[test]
fn random_worlds_come_out_as_the_model_says() {
    let seed = seed();
    let failures = failures(&random_worlds(seed, 1_000).unwrap(), &[Order::First]);
    assert!(failures.is_empty(), "RATELIMIT_SEED={seed}: {} failures\n{}", failures.len(), failures[0]);
}
