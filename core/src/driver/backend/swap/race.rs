//! The part of `ready` that finds a `swap` which is not atomic. One that reads and then writes passes every sequential test.

use super::format::EXPIRY_MARGIN_MS;
use super::verify::random_key;
use super::{SwapFunctions, SwapQueue};
use crate::driver::backend::Task;
use crate::driver::error::Failure;
use crate::driver::names::hex;
use alloc::sync::Arc;
use core::future::poll_fn;
use core::task::Poll;

/// Two swaps that start together do not always overlap. The first race creates the key, and the others replace its value.
pub(super) const RACES: u8 = 8;
const NOT_ATOMIC: &str = "swap must be atomic, but two concurrent swaps from the same old value both returned true: \
                          compare and write in one statement, such as UPDATE ... WHERE k = ? AND v = ?, \
                          and create a key with a plain INSERT";

/// Races pairs of swaps on a random key. Only two winners prove a mistake: a database may well answer a conflict with an
/// error. The result is an ordinary error only if a single `load` still fails after the last race.
pub(super) async fn race(queue: Arc<SwapQueue>, functions: Arc<dyn SwapFunctions>) -> Result<(), Failure> {
    let now_ms = functions.wall_clock_ms();
    let (key, expires_at_ms) = (random_key(queue.process, now_ms), now_ms + EXPIRY_MARGIN_MS);
    // This makes a pool open its second connection, which would otherwise give one swap a head start.
    let _ = join(functions.load(&key), functions.load(&key)).await;

    let mut old = None;
    let mut result = Ok(());
    for number in 0..RACES {
        // No value repeats, so a write that arrives after its error cannot bring the old one back.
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

/// Runs two tasks concurrently. A function may start only when its task is polled.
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
