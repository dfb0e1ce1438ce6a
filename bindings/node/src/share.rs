//! Limiters that other threads of the process can open.

use napi_derive::napi;
use ratelimit_any::Handle;
use ratelimit_javascript::{Engine, Failure, Result};
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::{LazyLock, Mutex, PoisonError};

/// The shared limiters, by an ID that other processes cannot guess. They are never removed, because another thread can
/// open them at any time.
static SHARED: LazyLock<Mutex<HashMap<i64, Handle>>> = LazyLock::new(Mutex::default);

/// Bits of an integer that is exact in JavaScript.
const BITS: u32 = 53;

/// Returns the ID with which other threads open a limiter.
#[napi(catch_unwind)]
pub fn share(engine: &Engine, limiter: u32) -> Result<i64> {
    let (handle, random) = (engine.handle(limiter)?, RandomState::new());
    let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
    let mut numbers = (0_u64..).map(|count| (random.hash_one(count) >> (u64::BITS - BITS)).cast_signed());
    let number = numbers.find(|number| !shared.contains_key(number)).unwrap_or_default();
    shared.insert(number, handle);
    Ok(number)
}

/// Adds the shared limiter with this ID to an engine.
#[napi(catch_unwind)]
pub fn open_shared(engine: &Engine, number: i64) -> Result<u32> {
    let handle = SHARED.lock().unwrap_or_else(PoisonError::into_inner).get(&number).cloned();
    let unknown = || Failure::new("not_shared", "handle", "handle is not one that share() returned in this process");
    Ok(engine.add(handle.ok_or_else(unknown)?))
}
