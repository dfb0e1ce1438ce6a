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

    /// Returns whether its store has [`Operation::Release`] for a key.
    fn can_release(&self, key: KeyRef<'_>) -> bool;

    fn start(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Call<Result<Reply, CallError>>;

    fn wait(&self, key: KeyRef<'_>, cost: u64, timeout: Option<Duration>) -> Call<Result<Decision, CallError>>;

    /// Begins to give back all that a decision took. A refund loses the permits that a fast bucket has refilled since, so
    /// it is used only where the store has nothing else.
    fn undo(&self, key: KeyRef<'_>, decision: Decision, at_ms: Option<u64>) -> Call<Result<Reply, CallError>> {
        let has_release = decision.is_allowed() && self.can_release(key);
        self.start(
            if has_release { Operation::Release { key, decision } } else { Operation::Refund { key, decision } },
            at_ms,
        )
    }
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

    fn can_release(&self, _: KeyRef<'_>) -> bool {
        true
    }

    fn start(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Call<Result<Reply, CallError>> {
        Call::done(apply_in_memory(self, operation, at_ms).map_err(CallError::from))
    }

    fn wait(&self, key: KeyRef<'_>, cost: u64, timeout: Option<Duration>) -> Call<Result<Decision, CallError>> {
        wait_in_memory(&self.to_arc(), key, cost, timeout)
    }
}
