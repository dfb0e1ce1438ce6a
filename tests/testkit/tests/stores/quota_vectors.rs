//! Each store has the views, charges, late charges, blocks and `check_all` of the model.

use crate::decisions::{Tested, decided, wrong};
use crate::for_stores;
use crate::store::{Kind, Store, open};
use crate::subject::{BorrowedKey, given, plain_all, plain_usage};
use ratelimit_any::{AsKey, Handle};
use ratelimit_core::ManualClock;
use ratelimit_core::driver::{Amendment, Operation};
use ratelimit_testkit::quotas::{Decisions, Need, QuotaWorld, Quotas, Usage, assert_worlds, worlds};
use ratelimit_testkit::{Decision, Failure, Key, seed};
use std::sync::LazyLock;

static WORLDS: LazyLock<Vec<QuotaWorld>> = LazyLock::new(|| worlds(seed(), 100).unwrap());

impl Quotas for Tested {
    fn with_limits(&self, limits: &str) -> Result<Tested, Failure> {
        Ok(Tested::new(self.0.with_limits(limits).map_err(wrong)?, self.1.clone()))
    }

    fn charge(&self, key: &Key, cost: u64, now_ms: u64) -> Result<Decision, Failure> {
        self.0.start_charge(BorrowedKey::of(key).as_key(), cost, Some(now_ms)).wait().map(decided).map_err(wrong)
    }

    fn amend(&self, key: &Key, permits: i64, at_ms: u64, age_ms: u64, now_ms: u64) -> Result<Decision, Failure> {
        let (key, amendment) = (BorrowedKey::of(key), Amendment { permits, at_ms, age_ms });
        let reply = self.0.start(Operation::Amend { key: key.as_key(), amendment }, Some(now_ms)).wait();
        reply.map(|reply| decided(reply.decision())).map_err(wrong)
    }

    fn settle(&self, key: &Key, decision: &Decision, cost: u64, now_ms: u64) -> Result<i64, Failure> {
        self.0.start_settle(BorrowedKey::of(key).as_key(), &given(decision), cost, Some(now_ms)).wait().map_err(wrong)
    }

    fn block(&self, key: &Key, ms: u64, now_ms: u64) -> Result<Decision, Failure> {
        self.0.start_block(BorrowedKey::of(key).as_key(), ms, Some(now_ms)).wait().map(decided).map_err(wrong)
    }

    fn usage(&self, key: &Key, now_ms: u64) -> Result<Vec<Usage>, Failure> {
        self.0.start_usage(BorrowedKey::of(key).as_key(), Some(now_ms)).wait().map(plain_usage).map_err(wrong)
    }

    fn check_all(parts: &[(&Tested, &str, u64)], now_ms: u64) -> Result<Decisions, Failure> {
        let parts: Vec<_> = parts.iter().map(|(part, key, cost)| (&part.0, key.as_key(), *cost)).collect();
        Handle::start_check_all(&parts, Some(now_ms)).wait().map(plain_all).map_err(wrong)
    }
}

fn every_world_holds(kind: Kind) {
    let store = Store::start(kind);
    store.open("1/day");
    let mut available = vec![Need::OldTime, Need::Usage];
    if !kind.is_remote() {
        available.push(Need::Table);
    }
    if kind != Kind::Cluster {
        available.extend([Need::Amend, Need::BucketViews]);
    }
    let ran = assert_worlds(WORLDS.iter().filter(|world| world.needs_only(&available)), |setup| {
        let mut options = store.options_for_a_world(setup.max_identities);
        if let Some(ms) = setup.lockout_ms {
            options = options.lockout_ms(ms);
        }
        store.remove_files();
        Tested::new(open(&options, &setup.limits), ManualClock::default())
    });
    assert!(ran >= 100, "only {ran} worlds");
}
for_stores!(every_world_holds);

#[test]
#[ignore = "needs valkey"]
fn every_world_holds_in_valkey() {
    every_world_holds(Kind::Valkey);
}
