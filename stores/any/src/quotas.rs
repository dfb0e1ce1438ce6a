//! Charges, settlements, blocks and calls across several handles, in the form that bindings use.

use crate::handle::{Handle, Kind};
use core::time::Duration;
use ratelimit_core::driver::{All, Call, CallError, Member, Operation, Reply};
use ratelimit_core::{Decision, Decisions, KeyRef};

/// A limiter, a key and a cost.
pub(crate) type Part<'a> = (&'a Handle, KeyRef<'a>, u64);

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
        self.start_correction(key, decision, cost, at_ms).map(|reply| reply.map(Reply::change))
    }

    /// Starts the call of [`start_settle`](Handle::start_settle), and leaves its reply as it is.
    pub fn start_correction(
        &self,
        key: KeyRef<'_>,
        decision: &Decision,
        cost: u64,
        at_ms: Option<u64>,
    ) -> Call<Result<Reply, CallError>> {
        match &self.0 {
            Kind::Memory(_) => Call::or_error(|| Ok(self.start(Operation::settle(key, decision, cost, at_ms)?, at_ms))),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.start_settle(key, decision, cost, at_ms)),
        }
    }

    pub fn start_block(&self, key: KeyRef<'_>, ms: u64, at_ms: Option<u64>) -> Call<Result<Decision, CallError>> {
        let call = Call::or_error(|| Ok(self.start(Operation::block(key, ms, at_ms)?, at_ms)));
        call.map(|reply| reply.map(Reply::decision))
    }

    /// Starts rolling back everything that a decision took, because another limit denied the request.
    pub fn start_undo(&self, key: KeyRef<'_>, decision: &Decision, at_ms: Option<u64>) -> Call<Result<u32, CallError>> {
        self.start_roll_back(key, decision, at_ms).map(|reply| reply.map(Reply::permits))
    }

    /// Starts the call of [`start_undo`](Handle::start_undo), and leaves its reply as it is.
    pub fn start_roll_back(
        &self,
        key: KeyRef<'_>,
        decision: &Decision,
        at_ms: Option<u64>,
    ) -> Call<Result<Reply, CallError>> {
        self.member().roll_back(key, *decision, at_ms, i64::MAX)
    }

    pub fn start_check_all(parts: &[Part<'_>], at_ms: Option<u64>) -> Call<Result<Decisions, CallError>> {
        All::start_check(parts.iter().map(owned), at_ms)
    }

    pub fn start_consume_all(parts: &[Part<'_>], timeout: Option<Duration>) -> Call<Result<Decisions, CallError>> {
        All::start_consume(parts.iter().map(owned), timeout)
    }
}

fn owned<'a>(&(handle, key, cost): &Part<'a>) -> (Member, KeyRef<'a>, u64) {
    (handle.member(), key, cost)
}
