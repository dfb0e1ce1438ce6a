//! Views, charges, blocks and `check_all` come out as the model says: in the vectors and in random worlds.

use crate::subject::{OnManualClock, failure, given, plain, plain_usage};
use ratelimit_core::driver::{Amendment, Operation};
use ratelimit_core::{self as core, AsKey, Config, ManualClock, Policy, RecordError, Records};
use ratelimit_testkit::quotas::{Decisions, Need, QuotaWorld, Quotas, Usage, assert_worlds, worlds};
use ratelimit_testkit::{Decision, Failure, Key, Limiter, Stats, seed};
use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::LazyLock;

const RANDOM: usize = if cfg!(feature = "std") { 600 } else { 150 };

static WORLDS: LazyLock<Vec<QuotaWorld>> = LazyLock::new(|| worlds(seed(), RANDOM).expect("the model runs"));

#[test]
fn limiters_answer_as_the_model_does() {
    let ran = assert_worlds(&*WORLDS, |setup| {
        let clock = ManualClock::default();
        let mut config = Config::with_clock(Policy::parse_stack(&setup.limits).unwrap(), clock.clone());
        config.max_identities = setup.max_identities.unwrap_or(config.max_identities);
        config.lockout_ms = setup.lockout_ms;
        OnManualClock { limiter: core::Limiter::from_config(config).unwrap(), clock }
    });
    assert!(ran > RANDOM + 70, "only {ran} worlds");
}

#[test]
fn records_answer_as_the_model_does() {
    let available = [Need::Amend, Need::BucketViews, Need::OldTime, Need::Usage];
    let fit = WORLDS.iter().filter(|world| world.needs_only(&available) && !world.is_composed());
    let ran = assert_worlds(fit, |setup| {
        Recorded(Records::new(&Policy::parse_stack(&setup.limits).unwrap()).unwrap(), Rc::default())
    });
    assert!(ran > RANDOM / 6 + 30, "only {ran} worlds");
}

/// Keeps the record of each key, as a store would.
struct Recorded(Records, Rc<RefCell<HashMap<Key, Vec<u8>>>>);

impl Recorded {
    fn on<T>(&self, key: &Key, call: impl FnOnce(&mut Vec<u8>) -> Result<T, RecordError>) -> Result<T, Failure> {
        call(self.1.borrow_mut().entry(key.clone()).or_default()).map_err(|error| match error {
            RecordError::Argument(error) => failure(&error),
            error => unreachable!("{error}"),
        })
    }
}

impl Limiter for Recorded {
    fn check(&self, key: &Key, cost: u64, now_ms: u64) -> Result<Decision, Failure> {
        self.on(key, |record| self.0.decide(record, now_ms, cost, true)).map(plain)
    }

    fn check_many(&self, keys: &[Key], cost: u64, now_ms: u64) -> Result<Vec<Decision>, Failure> {
        keys.iter().map(|key| self.check(key, cost, now_ms)).collect()
    }

    fn peek(&self, key: &Key, cost: u64, now_ms: u64) -> Result<Decision, Failure> {
        self.on(key, |record| self.0.decide(record, now_ms, cost, false)).map(plain)
    }

    fn remaining(&self, key: &Key, now_ms: u64) -> Result<u64, Failure> {
        Ok(self.on(key, |record| self.0.apply(record, Operation::Remaining("".as_key()), now_ms))?.count())
    }

    fn refund(&self, key: &Key, decision: &Decision, now_ms: u64) -> Result<u64, Failure> {
        self.on(key, |record| self.0.refund(record, &given(decision), now_ms)).map(u64::from)
    }

    fn reset(&self, key: &Key) -> bool {
        self.1.borrow_mut().remove(key).is_some_and(|record| !record.is_empty())
    }

    fn sweep(&self, _: u64) -> Result<u64, Failure> {
        unreachable!("records have no table")
    }

    fn len(&self) -> u64 {
        unreachable!("records have no table")
    }

    fn stats(&self) -> Stats {
        unreachable!("records have no table")
    }

    fn clear(&self) {
        self.1.take();
    }
}

impl Quotas for Recorded {
    fn with_limits(&self, limits: &str) -> Result<Self, Failure> {
        let view = Policy::parse_stack(limits).and_then(|policies| self.0.with_policies(&policies));
        Ok(Recorded(view.map_err(|error| failure(&error))?, Rc::clone(&self.1)))
    }

    fn charge(&self, key: &Key, cost: u64, now_ms: u64) -> Result<Decision, Failure> {
        let reply = self.on(key, |record| self.0.apply(record, Operation::charge((), cost, Some(now_ms))?, now_ms))?;
        Ok(plain(reply.decision()))
    }

    fn amend(&self, key: &Key, permits: i64, at_ms: u64, age_ms: u64, now_ms: u64) -> Result<Decision, Failure> {
        let amend = Operation::Amend { key: (), amendment: Amendment { permits, at_ms, age_ms } };
        Ok(plain(self.on(key, |record| self.0.apply(record, amend, now_ms))?.decision()))
    }

    fn settle(&self, key: &Key, decision: &Decision, cost: u64, now_ms: u64) -> Result<i64, Failure> {
        let operation = Operation::settle((), &given(decision), cost, Some(now_ms));
        Ok(self.on(key, |record| self.0.apply(record, operation?, now_ms))?.change())
    }

    fn block(&self, key: &Key, ms: u64, now_ms: u64) -> Result<Decision, Failure> {
        let reply = self.on(key, |record| self.0.apply(record, Operation::block((), ms, Some(now_ms))?, now_ms))?;
        Ok(plain(reply.decision()))
    }

    fn usage(&self, key: &Key, now_ms: u64) -> Result<Vec<Usage>, Failure> {
        self.on(key, |record| self.0.usage(record, now_ms)).map(plain_usage)
    }

    fn check_all(_: &[(&Self, &str, u64)], _: u64) -> Result<Decisions, Failure> {
        unreachable!("records have no check_all")
    }
}
