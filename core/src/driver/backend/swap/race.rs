//! The test with which `ready` detects that the user's `swap` is not atomic.
//!
//! A `swap` that reads and then writes passes every sequential test. This test therefore runs *races*: two concurrent
//! swaps from the same old value, of which at most one may succeed.

use super::format::EXPIRY_MARGIN_MS;
use super::verify::random_key;
use super::{SwapFunctions, SwapQueue};
use crate::driver::backend::Task;
use crate::driver::error::Failure;
use crate::driver::names::hex;
use alloc::sync::Arc;
use core::future::poll_fn;
use core::task::Poll;

/// The number of races. One is not enough, because two swaps that start together do not always overlap. The first race
/// creates the key, and the others replace its value.
pub(super) const RACES: u8 = 8;
const NOT_ATOMIC: &str = "swap must be atomic, but two concurrent swaps from the same old value both returned true: \
                          compare and write in one statement, such as UPDATE ... WHERE k = ? AND v = ?, \
                          and create a key with a plain INSERT";

/// Runs the races on a random key, and returns [`Failure::Stuck`] if both swaps of a race succeed.
///
/// A swap that returns an error proves nothing, because a database may report a conflict that way. The result is
/// [`Failure::Error`] only if the `load` after the last race, which runs alone, fails too.
pub(super) async fn race(queue: Arc<SwapQueue>, functions: Arc<dyn SwapFunctions>) -> Result<(), Failure> {
    let now_ms = functions.wall_clock_ms();
    let key = random_key(queue.process, now_ms);
    let expires_at_ms = now_ms + EXPIRY_MARGIN_MS;
    // Two concurrent loads make a pool open its second connection now. Otherwise one swap would wait for that connection,
    // and the other would have a head start.
    let _ = join(functions.load(&key), functions.load(&key)).await;

    let mut old = None;
    let mut result = Ok(());
    for number in 0..RACES {
        // Every value is unique, so a swap that is applied after it has returned an error cannot restore an old value.
        let (first, second) = (hex(&[number, 1]), hex(&[number, 2]));
        let swap = |new| functions.swap(&key, old.as_deref(), new, expires_at_ms);
        let loaded = match join(swap(&first), swap(&second)).await {
            (Ok(true), Ok(true)) => {
                queue.forget_races();
                return Err(Failure::Stuck(NOT_ATOMIC.into()));
            }
            (Ok(true), Ok(false)) => Ok(Some(first)),
            (Ok(false), Ok(true)) => Ok(Some(second)),
            _ => functions.load(&key).await,
        };
        queue.count_race();
        match loaded {
            Ok(value) => {
                old = value;
                result = Ok(());
            }
            Err(cause) => result = Err(Failure::Error(cause)),
        }
    }
    result
}

/// Runs two tasks concurrently. Both are polled from the start, because a user's function may not run before the first poll.
async fn join<T>(mut first: Task<T>, mut second: Task<T>) -> (T, T) {
    let mut early = None;
    let of_first = poll_fn(|context| {
        let result = first.as_mut().poll(context);
        if early.is_none()
            && let Poll::Ready(value) = second.as_mut().poll(context)
        {
            early = Some(value);
        }
        result
    })
    .await;
    match early {
        Some(of_second) => (of_first, of_second),
        None => (of_first, second.await),
    }
}
