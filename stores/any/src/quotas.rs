//! The methods of a handle for plans, true costs and blocks, and the calls over several handles.

use crate::handle::Handle;
use crate::pending::Pending;
use ratelimit_core::driver::{All, Call, CallError, Member, Operation, Reply};
use ratelimit_core::{AsKey, Decision, Decisions, KeyRef, Policy};
use std::time::Duration;

/// A limiter, a key and a cost.
type Part<'a> = (&'a Handle, KeyRef<'a>, u64);

/// If the store fails, `charge`, `settle` and `block` go to the limiter of this process or are lost, as
/// [`on_store_error`](crate::Options::on_store_error) says. A store of your own does not have them.
impl Handle {
    /// Returns a view: a handle of the same counts, which judges them by other limits. It is cheap enough for each request.
    ///
    /// ```
    /// let api = ratelimit_any::Handle::open("sliding 50/day", "plans", "memory://")?;
    /// api.check_cost("ada", 45).wait()?;
    /// assert!(!api.with_limits("sliding 40/day")?.check("ada").wait().is_allowed());
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// If the text is no limit, or differs from the handle's in more than the limits of windows. A bucket must be equal.
    pub fn with_limits(&self, text: &str) -> Result<Handle, CallError> {
        self.with_policies(&Policy::parse_stack(text)?)
    }

    /// Books a cost that is known only afterwards, as [`Limiter::charge`](ratelimit_core::Limiter::charge) does.
    pub fn charge(&self, key: impl AsKey, cost: u64) -> Pending<Result<Decision, CallError>> {
        self.start_charge(key.as_key(), cost, None).into()
    }

    /// Corrects what a decision took to the true cost, as [`Limiter::settle`](ratelimit_core::Limiter::settle) does.
    /// Returns the change: negative if permits came back.
    pub fn settle(&self, key: impl AsKey, decision: &Decision, cost: u64) -> Pending<Result<i64, CallError>> {
        self.start_settle(key.as_key(), decision, cost, None).into()
    }

    /// Lets nothing pass for a key for `ms` milliseconds, as [`Limiter::block`](ratelimit_core::Limiter::block) does.
    pub fn block(&self, key: impl AsKey, ms: u64) -> Pending<Result<Decision, CallError>> {
        self.start_block(key.as_key(), ms, None).into()
    }
}

/// Checks several limiters in any stores, each with a key and a cost. Either all permits are taken, or none: see
/// [`ratelimit_core::check_all`]. It begins when it is awaited.
pub fn check_all(parts: &[Part<'_>]) -> Pending<Result<Decisions, CallError>> {
    Handle::start_check_all(parts, None).into()
}

/// Waits until all parts are allowed at the same time, at most for `timeout`; with `None` for ever.
///
/// It holds no permits while it waits, and such calls have no order among them.
pub fn consume_all(parts: &[Part<'_>], timeout: Option<Duration>) -> Pending<Result<Decisions, CallError>> {
    Handle::start_consume_all(parts, timeout).into()
}

#[doc(hidden)]
impl Handle {
    pub fn start_charge(&self, key: KeyRef<'_>, cost: u64, at_ms: Option<u64>) -> Call<Result<Decision, CallError>> {
        let call = Call::or_error(|| Ok(self.start(Operation::charge(key, cost, at_ms)?, at_ms)));
        call.map(|reply| reply.map(Reply::decision))
    }

    pub fn start_settle(
        &self,
        key: KeyRef<'_>,
        decision: &Decision,
        cost: u64,
        at_ms: Option<u64>,
    ) -> Call<Result<i64, CallError>> {
        let call = Call::or_error(|| Ok(self.start(Operation::settle(key, decision, cost, at_ms)?, at_ms)));
        call.map(|reply| reply.map(Reply::change))
    }

    pub fn start_block(&self, key: KeyRef<'_>, ms: u64, at_ms: Option<u64>) -> Call<Result<Decision, CallError>> {
        let call = Call::or_error(|| Ok(self.start(Operation::block(key, ms, at_ms)?, at_ms)));
        call.map(|reply| reply.map(Reply::decision))
    }

    /// Begins to give back all that a decision took, because another limit has refused its request.
    pub fn start_undo(&self, key: KeyRef<'_>, decision: &Decision, at_ms: Option<u64>) -> Call<Result<u32, CallError>> {
        self.undo(key, *decision, at_ms).map(|reply| reply.map(Reply::permits))
    }

    pub fn start_check_all(parts: &[Part<'_>], at_ms: Option<u64>) -> Call<Result<Decisions, CallError>> {
        All::start_check(parts.iter().map(owned), at_ms)
    }

    pub fn start_consume_all(parts: &[Part<'_>], timeout: Option<Duration>) -> Call<Result<Decisions, CallError>> {
        All::start_consume(parts.iter().map(owned), timeout)
    }
}

fn owned<'a>(&(handle, key, cost): &Part<'a>) -> (Handle, KeyRef<'a>, u64) {
    (handle.clone(), key, cost)
}
