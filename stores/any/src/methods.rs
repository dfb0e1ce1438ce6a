//! The methods of a handle for Rust programs.

use crate::handle::Handle;
use crate::options::Options;
use crate::pending::Pending;
use crate::quotas::Part;
use ratelimit_core::driver::{Operation, Reply};
use ratelimit_core::{AsKey, Decision, Decisions, Policy};
use ratelimit_shared::{CallError, OpenError};
use std::time::Duration;

/// Each call returns a [`Pending`] answer. It is a [`CallError`] if a cost is not in `1 ..= 2^32-1`, or the store can only
/// count single calls. A store that fails causes no error.
impl Handle {
    /// Opens a limit such as `"100/minute"` at an address, with default [`Options`].
    ///
    /// Equal arguments mean the same counts. Opening them again is cheap, so a handler can do it for each request.
    ///
    /// # Errors
    /// As for [`Options::open`].
    pub fn open(limit: &str, name: &str, address: &str) -> Result<Handle, OpenError> {
        Options::new().name(name).address(address).open(&Policy::parse_stack(limit)?)
    }

    /// Decides now, and takes one permit if allowed.
    pub fn check(&self, key: impl AsKey) -> Pending<Decision> {
        let call = self.start(Operation::Decide { key: key.as_key(), cost: 1, take: true }, None);
        call.map(|reply| reply.expect("every store can take one permit").decision()).into()
    }

    /// Decides now, and takes `cost` permits if allowed.
    pub fn check_cost(&self, key: impl AsKey, cost: u64) -> Pending<Result<Decision, CallError>> {
        self.decide(key.as_key(), cost, true, None).into()
    }

    /// Checks each key in order. A key that is repeated is checked again.
    pub fn check_many<K: AsKey>(&self, keys: &[K], cost: u64) -> Pending<Result<Vec<Decision>, CallError>> {
        self.start_many(keys, cost, None).into()
    }

    /// Returns the decision that [`check`](Handle::check) would make, and takes nothing.
    pub fn peek(&self, key: impl AsKey) -> Pending<Result<Decision, CallError>> {
        self.peek_cost(key, 1)
    }

    /// Returns the decision that [`check_cost`](Handle::check_cost) would make, and takes nothing.
    pub fn peek_cost(&self, key: impl AsKey, cost: u64) -> Pending<Result<Decision, CallError>> {
        self.decide(key.as_key(), cost, false, None).into()
    }

    /// Returns the largest cost that a check would allow now.
    pub fn remaining(&self, key: impl AsKey) -> Pending<Result<u32, CallError>> {
        self.start(Operation::Remaining(key.as_key()), None).map(|reply| reply.map(Reply::permits)).into()
    }

    /// Gives back what an allowed decision took, to the limiter that counted it; returns the permits.
    pub fn refund(&self, key: impl AsKey, decision: &Decision) -> Pending<Result<u32, CallError>> {
        let refund = Operation::Refund { key: key.as_key(), decision: *decision };
        self.start(refund, None).map(|reply| reply.map(Reply::permits)).into()
    }

    /// Forgets a key for all processes; returns whether it was stored. It warns if the store cannot be used.
    pub fn reset(&self, key: impl AsKey) -> Pending<Result<bool, CallError>> {
        self.start(Operation::Reset(key.as_key()), None).map(|reply| Ok(reply?.count() > 0)).into()
    }

    /// Forgets every key for all processes. It warns if the store cannot be used.
    pub fn clear(&self) -> Pending<Result<(), CallError>> {
        self.start(Operation::Clear, None).map(|reply| reply.map(drop)).into()
    }

    /// Waits until `cost` permits are taken, at most for `timeout`; with `None` for ever.
    ///
    /// The calls of a process get their permits in the order in which they came. It fails with [`CallError::Wait`] if the
    /// handle is closed or too many calls wait.
    pub fn consume(
        &self,
        key: impl AsKey,
        cost: u64,
        timeout: Option<Duration>,
    ) -> Pending<Result<Decision, CallError>> {
        self.wait(key.as_key(), cost, timeout).into()
    }

    /// Waits until a write to the store has worked, for start-up and health checks. After the timeout it fails with
    /// [`CallError::NotReady`], which has the cause.
    pub fn ready(&self, timeout: Duration) -> Pending<Result<(), CallError>> {
        self.start_ready(Some(timeout)).into()
    }
}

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
