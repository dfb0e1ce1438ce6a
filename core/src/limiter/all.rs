//! Several limiters in memory: all or nothing.

use super::Limiter;
use crate::driver::{All, CallError, Decisions};
use crate::error::Error;
use crate::key::KeyRef;
#[cfg(feature = "std")]
use crate::queue::error::WaitError;
use core::task::Waker;
#[cfg(feature = "std")]
use core::time::Duration;

/// Checks several limiters, each with a key and a cost. Either all permits are taken, or none.
///
/// The parts are checked in order, and after a refusal the earlier ones are given back. Another thread can be refused for
/// these permits meanwhile, so put the narrowest limit first.
///
/// ```
/// use ratelimit_core::{AsKey, Limiter, check_all};
///
/// let (requests, tokens): (Limiter, Limiter) = ("sliding 10/minute".parse()?, "sliding 5000/minute".parse()?);
/// let parts = [(&requests, "ada".as_key(), 1), (&tokens, "ada".as_key(), 4_000)];
/// assert!(check_all(&parts)?.is_allowed());
/// assert_eq!(check_all(&parts)?.index, Some(1));
/// assert_eq!(requests.remaining("ada"), 9);
/// # Ok::<(), ratelimit_core::Error>(())
/// ```
///
/// # Errors
/// If a cost is not in `1 ..= 2^32-1`, or two parts have the same counts and key. Then nothing changes.
pub fn check_all(parts: &[(&Limiter, KeyRef<'_>, u64)]) -> Result<Decisions, Error> {
    check(parts, None)
}

/// Does the same as [`check_all`], at `now_ms`.
///
/// # Errors
/// Also if `now_ms` is out of range.
pub fn check_all_at(parts: &[(&Limiter, KeyRef<'_>, u64)], now_ms: u64) -> Result<Decisions, Error> {
    check(parts, Some(now_ms))
}

fn check(parts: &[(&Limiter, KeyRef<'_>, u64)], at_ms: Option<u64>) -> Result<Decisions, Error> {
    match All::check(parts.iter().copied(), at_ms).map(|mut all| all.advance(Waker::noop())) {
        Ok(Ok(Ok(decisions))) => Ok(decisions),
        Err(CallError::Argument(error)) => Err(error),
        _ => unreachable!("memory has every operation, and answers at once"),
    }
}

/// Blocks the thread until all parts are allowed at the same time, at most for `timeout`; with `None` for ever.
///
/// It holds no permits while it waits, and such calls have no order among them. The crate `ratelimit-any` has it for async
/// code.
///
/// # Errors
/// As for [`check_all`] and [`Limiter::consume_blocking`].
#[cfg(feature = "std")]
pub fn consume_all_blocking(
    parts: &[(&Limiter, KeyRef<'_>, u64)],
    timeout: Option<Duration>,
) -> Result<Decisions, WaitError> {
    let owned = parts.iter().map(|&(limiter, key, cost)| (crate::driver::InMemory::to_arc(&limiter), key, cost));
    All::start_consume(owned, timeout).wait().map_err(|error| match error {
        CallError::Argument(error) => WaitError::Argument(error),
        CallError::Wait(error) => error,
        CallError::Unsupported(_) | CallError::NotReady(_) => unreachable!("memory has every operation"),
    })
}
