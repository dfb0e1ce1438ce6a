//! `Handle` and its `Options`.

use crate::{is_plain, is_shared};
use ratelimit_any::{
    AsKey, DecidedBy, Decision, Handle, Hit, Increment, Key, KeyRef, Kind, Limiter, ManualClock, OnStoreError,
    OpenError, Options, Pending, Policy, Stats, Store, WaitError,
};
use std::sync::Arc;
use std::time::Duration;

#[expect(dead_code, reason = "it only has to compile")]
fn handle(limiter: Arc<Limiter>, clock: ManualClock, key: impl AsKey) {
    is_shared::<(Handle, Options, Increment)>();
    is_plain::<(DecidedBy, Key, KeyRef<'_>, Kind, OnStoreError, Policy, Stats, WaitError)>();
    let store: Arc<dyn Store> = Arc::new(Increment::blocking(|_: Hit| Ok::<u64, String>(1)));
    let _: Options =
        Options::default().folder("limits").store(store).max_waiters(1_u32).clock(clock).on_warning(|_: &str| ());
    let _: fn(&Handle) -> &str = Handle::name;
    let _: &(dyn Future<Output = Decision> + Send) = &Handle::from(limiter).check(key);
}

#[test]
fn a_handle_is_opened_by_an_address() -> Result<(), Box<dyn std::error::Error>> {
    let second = Duration::from_secs(1);
    let options: Options = Options::new().name("api").address("memory://").set("max_waiters", "9")?;
    let options = options.deadline(second).refusal_memory(second).max_identities(9).on_store_error(OnStoreError::Deny);
    let _: Handle = options.open(&Policy::parse_stack("9/minute")?)?;
    let handle: Handle = Handle::open("9/minute", "api", "memory://")?;
    handle.ready(second).wait()?;
    let pending: Pending<Decision> = handle.check("ada");
    let decision = pending.wait();
    assert_eq!((decision.decided_by, handle.stats().busy, handle.stats().failed), (DecidedBy::Store, 0, 0));
    for call in
        [handle.check_cost("ada", 2), handle.peek("ada"), handle.peek_cost("ada", 2), handle.consume("ada", 1, None)]
    {
        let _: Decision = call.wait()?;
    }
    let _: Vec<Decision> = handle.check_many(&["eve"], 1).wait()?;
    let _: [u32; 2] = [handle.remaining("ada").wait()?, handle.refund("ada", &decision).wait()?];
    let _: bool = handle.reset("ada").wait()?;
    handle.clear().wait()?;
    handle.close();
    Ok(())
}

#[test]
fn names_in_strings_stay() -> Result<(), OpenError> {
    assert_eq!(DecidedBy::ALL, [DecidedBy::Store, DecidedBy::Local, DecidedBy::Nobody]);
    assert_eq!(DecidedBy::ALL.map(DecidedBy::as_str), ["store", "local", "nobody"]);
    assert_eq!(OnStoreError::default(), "local".parse()?);
    Options::new().set("name", "api")?.set("store", "memory://")?.set("on_store_error", "local")?;
    Options::new().set("deadline_ms", "9")?.set("refusal_memory_ms", "9")?.set("max_identities", "9")?;
    Ok(())
}
