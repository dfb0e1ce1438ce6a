//! A limiter in any store, as a call over several limiters needs it.

use super::backend::apply_in_memory;
use super::call::Call;
use super::error::CallError;
use super::operation::{Operation, Reply};
use super::wait::wait_in_memory;
use crate::decision::Decision;
use crate::key::KeyRef;
use crate::limiter::Limiter;
use crate::policy::Policy;
use crate::queue::Permits;
use alloc::sync::Arc;
use core::ops::Deref;
use core::time::Duration;

/// One of the limiters of [`All`](super::All).
pub trait Member {
    fn policies(&self) -> &[Policy];

    fn time_ms(&self) -> u64;

    fn shares_counts_with(&self, other: &Self) -> bool;

    /// Returns whether its store only takes single permits.
    fn only_counts(&self) -> bool;

    fn start(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Call<Result<Reply, CallError>>;

    fn wait(&self, key: KeyRef<'_>, cost: u64, timeout: Option<Duration>) -> Call<Result<Decision, CallError>>;

    /// Starts one check or peek that never waits in the queue, fails open or locks out.
    ///
    /// `left_ms` is what remains of the call's timeout. It is negative once that has expired, and `i64::MAX` without one.
    fn try_once(&self, operation: Operation<KeyRef<'_>>, left_ms: i64) -> Call<Result<Reply, CallError>>;

    /// Starts rolling back the whole cost of a decision. Dropping the call does not cancel it.
    fn roll_back(
        &self,
        key: KeyRef<'_>,
        decision: Decision,
        at_ms: Option<u64>,
        left_ms: i64,
    ) -> Call<Result<Reply, CallError>>;
}

/// A limiter in memory, borrowed or shared.
pub trait InMemory: Deref<Target = Limiter> {
    /// Returns the limiter for a call that outlives its arguments.
    fn to_arc(&self) -> Arc<Limiter>;
}

impl InMemory for Arc<Limiter> {
    fn to_arc(&self) -> Arc<Limiter> {
        Arc::clone(self)
    }
}

impl InMemory for &Limiter {
    fn to_arc(&self) -> Arc<Limiter> {
        let same = self.with_policies(Limiter::policies(self));
        Arc::new(same.unwrap_or_else(|_| unreachable!("a limiter's own policies fit it")))
    }
}

impl<L: InMemory> Member for L {
    fn policies(&self) -> &[Policy] {
        Limiter::policies(self)
    }

    fn time_ms(&self) -> u64 {
        self.clock().now_ms()
    }

    fn shares_counts_with(&self, other: &L) -> bool {
        Arc::ptr_eq(self.queue(), other.queue())
    }

    fn only_counts(&self) -> bool {
        false
    }

    fn start(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Call<Result<Reply, CallError>> {
        Call::done(apply_in_memory(self, operation, at_ms).map_err(CallError::from))
    }

    fn wait(&self, key: KeyRef<'_>, cost: u64, timeout: Option<Duration>) -> Call<Result<Decision, CallError>> {
        wait_in_memory(&self.to_arc(), key, cost, timeout)
    }

    fn try_once(&self, operation: Operation<KeyRef<'_>>, _: i64) -> Call<Result<Reply, CallError>> {
        let Operation::Decide { key, cost, take: true } = operation else { return self.start(operation, None) };
        let decision = self.attempt(key, self.time_ms(), cost, true);
        self.count(&decision);
        Call::done(Ok(Reply::Decision(decision)))
    }

    fn roll_back(
        &self,
        key: KeyRef<'_>,
        decision: Decision,
        at_ms: Option<u64>,
        _: i64,
    ) -> Call<Result<Reply, CallError>> {
        self.start(Operation::Release { key, decision }, at_ms)
    }
}
