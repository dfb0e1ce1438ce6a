//! The re-exports of `ratelimit_any`, and the options and calls that `store_crates` leaves out.

#![expect(dead_code, reason = "it only has to compile")]

use crate::{is_plain, is_shared};
use ratelimit_any::{
    AsKey, CallError, DecidedBy, Decision, Handle, Hit, Increment, Key, KeyRef, Kind, OnStoreError, OpenError, Options,
    Policy, Stats, Store, WaitError,
};
use ratelimit_cluster::ClusterConfig;
use ratelimit_core::{Limiter, ManualClock};
use ratelimit_shared::Shared;
use std::sync::Arc;
use std::time::Duration;

async fn shared(limiter: &Shared) -> Result<(), CallError> {
    let decision: Decision = limiter.check_at("ada", 5_u64, 1_u64).await?;
    let _: Decision = limiter.peek_at("ada", 5_u64, 1_u64).await?;
    let _: [u32; 2] = [limiter.remaining_at("ada", 5_u64).await?, limiter.refund_at("ada", &decision, 5_u64).await?];
    limiter.ready(Duration::ZERO).await
}

fn handle(shared: &Shared, limiter: Arc<Limiter>, clock: ManualClock, key: impl AsKey) {
    is_shared::<(Handle, Options, Shared, Increment)>();
    is_plain::<(DecidedBy, Key, KeyRef<'_>, Kind, OnStoreError, Policy, Stats, WaitError)>();
    let store: Arc<dyn Store> = Arc::new(Increment::blocking(|_: Hit| Ok::<u64, String>(1)));
    let _: Options =
        Options::default().folder("limits").store(store).max_waiters(1_u32).clock(clock).on_warning(|_: &str| ());
    let _: &str = Handle::from(shared).clone().name();
    let _: &(dyn Future<Output = Decision> + Send) = &Handle::from(limiter).check(key);
}

fn cluster() -> Result<(), OpenError> {
    ClusterConfig::from_address("cluster://127.0.0.1:7946")?.set("name", b"shop".as_slice())
}

#[test]
fn names_in_strings_stay() -> Result<(), OpenError> {
    assert_eq!(DecidedBy::ALL, [DecidedBy::Store, DecidedBy::Local, DecidedBy::Nobody]);
    assert_eq!(DecidedBy::ALL.map(DecidedBy::as_str), ["store", "local", "nobody"]);
    assert_eq!(OnStoreError::default(), "allow".parse()?);
    Options::new().set("name", "api")?.set("store", "memory://")?.set("on_store_error", "local")?;
    Options::new().set("deadline_ms", "9")?.set("refusal_memory_ms", "9")?.set("max_identities", "9")?;
    Ok(())
}
