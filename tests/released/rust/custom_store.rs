//! A user's own store, written with `Counts` or with `Apply`. `Apply` is hidden, but CONTRIBUTING.md recommended it.

use ratelimit_any::Options;
use ratelimit_core::driver::{Health, Operation, Reply, Times};
use ratelimit_core::{DecidedBy, Decision, KeyRef, Limiter, Policy};
use ratelimit_shared::{Answer, Applied, Apply, Counts, OpenError, Store, StoreError};
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

#[derive(Debug)]
struct CustomStore(Arc<dyn Counts>);

impl Store for CustomStore {
    fn open(&self, _name: &str, _policies: &[Policy]) -> Result<Arc<dyn Counts>, OpenError> {
        Ok(self.0.clone())
    }
}

/// Implements only the required methods, so that a new one does not compile.
#[derive(Debug)]
struct CustomCounts(Limiter);

impl Counts for CustomCounts {
    fn decide(&self, key: KeyRef<'_>, _now_ms: Option<u64>, cost: u32, take: bool) -> Answer<Decision> {
        let decision = if take { self.0.check_cost(key, cost.into()) } else { self.0.peek_cost(key, cost.into()) };
        Box::pin(ready(decision.map_err(StoreError::new)))
    }

    fn refund(&self, key: KeyRef<'_>, decision: &Decision, _now_ms: Option<u64>) -> Answer<u32> {
        Box::pin(ready(Ok(self.0.refund(key, decision))))
    }

    fn reset(&self, key: KeyRef<'_>) -> Answer<bool> {
        Box::pin(ready(Ok(self.0.reset(key))))
    }

    fn clear(&self) -> Answer<()> {
        Box::pin(ready(Err(StoreError::busy("overloaded"))))
    }
}

#[derive(Debug)]
struct CustomApply(Limiter, Arc<Health>);

impl Apply for CustomApply {
    fn apply(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Answer<Reply> {
        let _: (Option<u64>, u64, u64) = (times.at_ms, times.deadline_ms, times.send_until_ms);
        let count = |count: u32| Ok(Reply::Count(count.into()));
        // No wildcard: `Operation` is exhaustive, so a new variant breaks a user's store.
        let reply = match operation {
            Operation::Decide { key, cost, take: true } => self.0.check_cost(key, cost.into()).map(Reply::Decision),
            Operation::Decide { key, cost, take: false } => self.0.peek_cost(key, cost.into()).map(Reply::Decision),
            Operation::Remaining(key) => count(self.0.remaining(key)),
            Operation::Refund { key, decision } | Operation::Release { key, decision } => {
                count(self.0.refund(key, &decision))
            }
            Operation::Charge { key, cost } => self.0.charge(key, cost.into()).map(Reply::Decision),
            Operation::Block { key, for_ms } => self.0.block(key, for_ms).map(Reply::Decision),
            Operation::Reset(key) => count(self.0.reset(key).into()),
            Operation::Clear => Ok(Reply::Done),
            Operation::Sweep | Operation::Len => count(0),
        };
        Box::pin(ready(reply.map_err(StoreError::new)))
    }

    fn health(&self, _key: Option<KeyRef<'_>>) -> Arc<Health> {
        self.1.clone()
    }
}

#[test]
fn a_custom_store_decides() -> Result<(), Box<dyn std::error::Error>> {
    const LIMIT: &str = "sliding 5/day";
    let counts = CustomCounts(LIMIT.parse()?);
    let apply = CustomApply(LIMIT.parse()?, Arc::new(Health::default()));
    let _: bool = Counts::only_counts(&counts);
    let _: Option<Arc<dyn Apply>> = Apply::with_policies(&apply, &[]);
    let _: fn(&CustomApply, KeyRef<'_>) -> bool = Apply::can_release;
    for store in [CustomStore(Arc::new(counts)), CustomStore(Arc::new(Applied(apply)))] {
        let _: String = Store::describe(&store);
        let options = Options::new().name("api").store(Arc::new(store)).deadline(Duration::from_secs(60));
        let handle = options.open(&Policy::parse_stack(LIMIT)?)?;
        let decision = handle.check_cost("ada", 2).wait()?;
        assert_eq!((decision.decided_by, decision.degraded, decision.remaining), (DecidedBy::Store, false, 3));
        assert_eq!(handle.refund("ada", &decision).wait()?, 2);
    }
    Ok(())
}
