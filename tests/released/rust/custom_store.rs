//! A user's own store, and the parts of core that it can build on.

use ratelimit_any::Options;
use ratelimit_core::{
    DecidedBy, Decision, Error, Hit, Increments, IncrementsError, KeyRef, Limiter, Policy, RecordError, Records,
};
use ratelimit_shared::{Answer, Counts, OpenError, Store, StoreError};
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

#[test]
fn a_custom_store_decides() -> Result<(), Box<dyn std::error::Error>> {
    const LIMIT: &str = "sliding 5/day";
    let counts = CustomCounts(LIMIT.parse()?);
    let _: bool = Counts::only_counts(&counts);
    let store = CustomStore(Arc::new(counts));
    let _: String = Store::describe(&store);
    let handle = Options::new().name("api").store(Arc::new(store)).deadline(Duration::from_secs(60)).open_str(LIMIT)?;
    let decision = handle.check_cost("ada", 2).wait()?;
    assert_eq!((decision.decided_by, decision.degraded, decision.remaining), (DecidedBy::Store, false, 3));
    assert_eq!(handle.refund("ada", &decision).wait()?, 2);
    Ok(())
}

#[expect(dead_code, reason = "it only has to compile")]
fn records(records: &Records, record: &mut Vec<u8>) -> Result<(), RecordError> {
    let decision: Decision = records.decide(record, 5_u64, 1_u64, true)?;
    let _: u32 = records.refund(record, &decision, 5_u64)?;
    let _: (u64, u64, &[Policy]) = (records.ends_at(record.as_slice())?, records.period_ms(), records.policies());
    records.limit_times(record, 5_u64)
}

#[expect(dead_code, reason = "it only has to compile")]
fn increments(policies: &[Policy], key: KeyRef<'_>) -> Result<Increments, IncrementsError> {
    let increments: Increments = Increments::new("api", policies)?;
    let _: Result<Increments, Error> = increments.with_policies(policies);
    let _: (Hit, Decision, &[Policy]) =
        (increments.hit(key, 5_u64), increments.decide(1_u64, 5_u64), increments.policies());
    Ok(increments)
}
