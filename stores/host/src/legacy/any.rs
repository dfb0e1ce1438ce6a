//! `AnyLimiter`: one type for a limiter in memory or in the file store.

use super::limiter::HostLimiter;
use ratelimit_core::{AsKey, Decision, Error, Limiter, Policy, Stats};

/// A limiter in memory or in the file store. Deprecated: use `Handle` from the `ratelimit-any` crate, which supports
/// every store.
///
/// Each method forwards to the method of the same name on [`Limiter`] or [`HostLimiter`].
#[derive(Debug)]
#[allow(missing_docs, reason = "the types say it")]
#[allow(clippy::large_enum_variant, reason = "the usual one is found without a second pointer")]
pub enum AnyLimiter {
    Memory(Limiter),
    Host(Box<HostLimiter>),
}

/// Declares methods that both limiters have.
macro_rules! both {
    ($($(#[$attribute:meta])* fn $name:ident $(<$type:ident>)? ($($argument:ident: $kind:ty),*) -> $result:ty;)*) => {
        #[allow(missing_docs, clippy::missing_errors_doc, reason = "both limiters document them")]
        impl AnyLimiter {
            $(
                $(#[$attribute])*
                #[inline]
                pub fn $name$(<$type: AsKey>)?(&self, $($argument: $kind),*) -> $result {
                    match self {
                        AnyLimiter::Memory(limiter) => limiter.$name($($argument),*),
                        AnyLimiter::Host(limiter) => limiter.$name($($argument),*),
                    }
                }
            )*
        }
    };
}

both! {
    fn check(key: impl AsKey) -> Decision;
    fn check_cost(key: impl AsKey, cost: u64) -> Result<Decision, Error>;
    fn check_at(key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, Error>;
    #[must_use = "the answer says whether the request may pass; use it in an if"]
    fn allow(key: impl AsKey) -> bool;
    fn check_many<K>(keys: &[K], cost: u64) -> Result<Vec<Decision>, Error>;
    fn check_each_at<K>(keys: &[K], now_ms: u64, cost: u64, each: impl FnMut(Decision)) -> Result<(), Error>;
    fn peek(key: impl AsKey) -> Decision;
    fn peek_cost(key: impl AsKey, cost: u64) -> Result<Decision, Error>;
    fn peek_at(key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, Error>;
    fn remaining(key: impl AsKey) -> u32;
    fn remaining_at(key: impl AsKey, now_ms: u64) -> Result<u32, Error>;
    fn refund(key: impl AsKey, decision: &Decision) -> u32;
    fn refund_at(key: impl AsKey, decision: &Decision, now_ms: u64) -> Result<u32, Error>;
    fn reset(key: impl AsKey) -> bool;
    fn sweep() -> u64;
    fn sweep_at(now_ms: u64) -> Result<u64, Error>;
    fn len() -> u64;
    fn is_empty() -> bool;
    fn stats() -> Stats;
    fn clear() -> ();
    fn close() -> ();
    fn policies() -> &[Policy];
    fn max_identities() -> u64;
}

impl AnyLimiter {
    /// Returns the limiter's time in milliseconds.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        match self {
            AnyLimiter::Memory(limiter) => limiter.clock().now_ms(),
            AnyLimiter::Host(limiter) => limiter.now_ms(),
        }
    }

    /// Returns the limiter if it is in memory. Only those can be saved and restored.
    #[must_use]
    pub fn in_memory(&self) -> Option<&Limiter> {
        match self {
            AnyLimiter::Memory(limiter) => Some(limiter),
            AnyLimiter::Host(_) => None,
        }
    }
}
