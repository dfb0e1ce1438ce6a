//! The sequential test that `ready` runs on the user's `load` and `swap`. Without the test, a bug in those functions
//! could silently disable the limit.

use super::format::{EMPTY, EXPIRY_MARGIN_MS, MAX_KEY_LENGTH};
use super::{SwapFunctions, SwapQueue};
use crate::driver::error::Failure;
use crate::driver::names::hex;
use crate::hash::Seed;
use alloc::string::String;
use alloc::sync::Arc;
use core::sync::atomic::{AtomicUsize, Ordering};

/// The size of the long test value before hexadecimal encoding: about that of a sliding window with 2,000 allowed calls.
const LONG_VALUE_BYTES: usize = 8_192;
/// The lifetime of the long test value. Memcached reads an expiry above 30 days as a Unix time, so if the user's `swap`
/// passes Memcached a duration, the value expires at once and the test fails.
const LATE_EXPIRY_MS: u64 = 40 * 86_400_000;

/// Runs seven steps on a random key. A wrong result is [`Failure::Stuck`], because a retry would not change it.
pub(super) async fn verify(queue: Arc<SwapQueue>, functions: Arc<dyn SwapFunctions>) -> Result<(), Failure> {
    let on_own_thread = || functions.on_own_thread().unwrap_or_else(|| Arc::clone(&functions));
    let writer = on_own_thread();
    let other = on_own_thread();
    let now_ms = functions.wall_clock_ms();
    let key = random_key(queue.process, now_ms);
    let long = "ab".repeat(LONG_VALUE_BYTES);
    let soon_ms = now_ms + EXPIRY_MARGIN_MS;
    let late_ms = now_ms + LATE_EXPIRY_MS;

    let promise = "load must return no value for a missing key";
    expect(other.load(&key).await, None, promise)?;
    let promise = "swap must create a missing key, and return true";
    expect(writer.swap(&key, None, &long, late_ms).await, true, promise)?;
    let promise = "a swapped value must be committed, complete, and kept until its expiry: check autocommit, that keys \
                   of 187 and values of 16,384 characters fit, and that the expiry is used as a Unix time";
    expect(other.load(&key).await, Some(long.clone()), promise)?;
    let promise = "swap without an old value must return false if the key exists: check that keys are unique";
    expect(other.swap(&key, None, "01", soon_ms).await, false, promise)?;
    let promise = "swap must return false if the value is not the old one";
    expect(other.swap(&key, Some("02"), "03", soon_ms).await, false, promise)?;
    let promise = "swap must replace a value that is the old one, and return true";
    expect(writer.swap(&key, Some(&long), EMPTY, soon_ms).await, true, promise)?;
    let promise = "load must return the latest value: check autocommit, read replicas, caches, and the clocks";
    expect(other.load(&key).await, Some(EMPTY.into()), promise)?;

    queue.set_verified();
    Ok(())
}

fn expect<T: PartialEq>(result: Result<T, String>, expected: T, promise: &str) -> Result<(), Failure> {
    match result {
        Ok(value) if value == expected => Ok(()),
        Ok(_) => Err(Failure::Stuck(promise.into())),
        Err(cause) => Err(Failure::Error(
            [&without_long_value(&cause), " (during the test of this rule: ", promise, ")"].concat(),
        )),
    }
}

/// Replaces the long test value in an error message with a placeholder. Some database drivers quote a statement's values,
/// whole or in part, and the long value would bury the cause.
fn without_long_value(mut cause: &str) -> String {
    let mut text = String::new();
    while let Some((before, after)) = cause.split_once("abababababababab") {
        text.push_str(before);
        text.push_str("<test value>");
        cause = after.trim_start_matches(['a', 'b']);
    }
    text + cause
}

/// Returns a test key of the maximum length. It has two colons, so it cannot collide with a limit's keys, which have three.
///
/// Concurrent tests must not share a key. The process ID is hashed too, because the children of a fork inherit the seed
/// and the counter.
pub(super) fn random_key(process: u32, now_ms: u64) -> String {
    static COUNTER: AtomicUsize = AtomicUsize::new(0);
    let count = COUNTER.fetch_add(1, Ordering::Relaxed) as u64;
    let number = Seed::default().hash(&[now_ms, count, process.into()]);
    let start = ["rl1:ready:", &hex(&number.to_be_bytes())].concat();
    let padding = "0".repeat(MAX_KEY_LENGTH - start.len());
    start + &*padding
}
