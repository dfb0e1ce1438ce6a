//! The handle as bindings use it. `methods` has what Rust programs call.

use crate::system::{Stored, process_id};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;
use ratelimit_core::driver::{
    Call, CallError, Capabilities, Member, Operation, Reply, apply_in_memory, wait_in_memory,
};
use ratelimit_core::queue::Permits;
use ratelimit_core::{AsKey, Decision, KeyRef, Limiter, Policy, Stats};

/// A rate limiter in any store. A clone is the same handle.
///
/// While the store is busy, a limiter in this process decides. While it has failed,
/// [`on_store_error`](crate::Options::on_store_error) does. Both are counted in [`stats`](Handle::stats) and logged. A
/// handle works in the child of a fork too.
#[derive(Clone)]
pub struct Handle(pub(crate) Kind);

#[derive(Clone)]
pub(crate) enum Kind {
    Memory(Arc<Limiter>),
    Stored(Arc<Stored>),
}

#[doc(hidden)]
impl Handle {
    /// Returns the limiter if it has no store. A check calls it directly.
    #[inline(always)]
    #[must_use]
    pub fn memory(&self) -> Option<&Limiter> {
        match &self.0 {
            Kind::Memory(limiter) => Some(limiter),
            Kind::Stored(_) => None,
        }
    }

    /// Begins an operation. `at_ms` replaces the store's clock.
    pub fn start(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Call<Result<Reply, CallError>> {
        match &self.0 {
            Kind::Memory(limiter) => Call::done(apply_in_memory(limiter, operation, at_ms).map_err(CallError::from)),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.start(operation, at_ms)),
        }
    }

    /// Begins a valid operation that fails if its store does.
    pub fn start_strict(&self, operation: Operation<KeyRef<'_>>) -> Call<Result<Reply, CallError>> {
        match &self.0 {
            Kind::Memory(_) => self.start(operation, None),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.start_strict(operation)),
        }
    }

    /// Begins a check, or without `take` a peek.
    pub fn decide(
        &self,
        key: KeyRef<'_>,
        cost: u64,
        take: bool,
        at_ms: Option<u64>,
    ) -> Call<Result<Decision, CallError>> {
        let call = Call::or_error(|| Ok(self.start(Operation::decide(key, cost, take, at_ms)?, at_ms)));
        call.map(|reply| reply.map(Reply::decision))
    }

    /// Begins to check each key in order.
    pub fn start_many<K: AsKey>(
        &self,
        keys: &[K],
        cost: u64,
        at_ms: Option<u64>,
    ) -> Call<Result<Vec<Decision>, CallError>> {
        match &self.0 {
            Kind::Memory(limiter) => {
                let (now_ms, mut decisions) =
                    (at_ms.unwrap_or_else(|| limiter.now_ms()), Vec::with_capacity(keys.len()));
                let checked = limiter.check_each_at(keys, now_ms, cost, |decision| decisions.push(decision));
                Call::done(checked.map(|()| decisions).map_err(CallError::from))
            }
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.start_many(keys, cost, at_ms)),
        }
    }

    /// Begins to wait for permits. The call has its place in the queue when this returns.
    pub fn wait(&self, key: KeyRef<'_>, cost: u64, timeout: Option<Duration>) -> Call<Result<Decision, CallError>> {
        match &self.0 {
            Kind::Memory(limiter) => {
                limiter.queue().enter_process(process_id());
                wait_in_memory(limiter, key, cost, timeout)
            }
            Kind::Stored(stored) => stored.with(|supervisor| {
                supervisor.queue().enter_process(process_id());
                supervisor.wait(key, cost, timeout)
            }),
        }
    }

    /// Begins to wait until a write has worked.
    pub fn start_ready(&self, timeout: Option<Duration>) -> Call<Result<(), CallError>> {
        match &self.0 {
            Kind::Memory(_) => Call::done(Ok(())),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.start_ready(timeout)),
        }
    }

    #[must_use]
    pub fn capabilities(&self) -> Capabilities {
        match &self.0 {
            Kind::Memory(limiter) => Capabilities::Direct { max_identities: limiter.max_identities() },
            Kind::Stored(stored) => stored.supervisor.capabilities(),
        }
    }

    /// Returns whether both are known to have the same counts.
    #[must_use]
    pub fn shares_counts_with(&self, other: &Handle) -> bool {
        match (&self.0, &other.0) {
            (Kind::Memory(own), Kind::Memory(its)) => own.shares_counts_with(its),
            (Kind::Stored(own), Kind::Stored(its)) => own.with(|own| its.with(|its| own.shares_counts_with(its))),
            _ => false,
        }
    }
}

impl Handle {
    /// Does the same as [`with_limits`](Handle::with_limits), for policies.
    ///
    /// # Errors
    /// If a number is out of range, or more than the limits of windows differs.
    pub fn with_policies(&self, policies: &[Policy]) -> Result<Handle, CallError> {
        Ok(match &self.0 {
            Kind::Memory(limiter) => Arc::new(limiter.with_policies(policies)?).into(),
            Kind::Stored(stored) => stored.view(policies)?.into(),
        })
    }

    /// Returns the decisions of this handle, counted since it was opened.
    #[must_use]
    pub fn stats(&self) -> Stats {
        match &self.0 {
            Kind::Memory(limiter) => limiter.stats(),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.stats()),
        }
    }

    /// Ends the waiting calls of this handle, and lets later ones fail at once. All other calls go on.
    pub fn close(&self) {
        match &self.0 {
            Kind::Memory(limiter) => limiter.close(),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.close()),
        }
    }

    /// Returns the name. It is empty for a limiter without a store.
    #[must_use]
    pub fn name(&self) -> &str {
        match &self.0 {
            Kind::Memory(_) => "",
            Kind::Stored(stored) => stored.supervisor.name(),
        }
    }

    /// Returns the policies. A decision's `policy` is an index into them.
    #[must_use]
    pub fn policies(&self) -> &[Policy] {
        match &self.0 {
            Kind::Memory(limiter) => limiter.policies(),
            Kind::Stored(stored) => stored.supervisor.policies(),
        }
    }
}

#[doc(hidden)]
impl Member for Handle {
    fn policies(&self) -> &[Policy] {
        self.policies()
    }

    fn time_ms(&self) -> u64 {
        match &self.0 {
            Kind::Memory(limiter) => limiter.time_ms(),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.time_ms()),
        }
    }

    fn shares_counts_with(&self, other: &Handle) -> bool {
        self.shares_counts_with(other)
    }

    fn only_counts(&self) -> bool {
        self.capabilities() == Capabilities::OnlyCounts
    }

    fn start(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Call<Result<Reply, CallError>> {
        self.start(operation, at_ms)
    }

    fn wait(&self, key: KeyRef<'_>, cost: u64, timeout: Option<Duration>) -> Call<Result<Decision, CallError>> {
        self.wait(key, cost, timeout)
    }

    fn try_once(&self, operation: Operation<KeyRef<'_>>, left_ms: i64) -> Call<Result<Reply, CallError>> {
        match &self.0 {
            Kind::Memory(limiter) => limiter.try_once(operation, left_ms),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.try_once(operation, left_ms)),
        }
    }

    fn roll_back(
        &self,
        key: KeyRef<'_>,
        decision: Decision,
        at_ms: Option<u64>,
        left_ms: i64,
    ) -> Call<Result<Reply, CallError>> {
        match &self.0 {
            Kind::Memory(limiter) => limiter.roll_back(key, decision, at_ms, left_ms),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.roll_back(key, decision, at_ms, left_ms)),
        }
    }
}

impl From<Arc<Limiter>> for Handle {
    fn from(limiter: Arc<Limiter>) -> Handle {
        Handle(Kind::Memory(limiter))
    }
}

impl From<Stored> for Handle {
    fn from(stored: Stored) -> Handle {
        Handle(Kind::Stored(Arc::new(stored)))
    }
}

impl fmt::Debug for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Kind::Memory(limiter) => limiter.fmt(f),
            Kind::Stored(stored) => stored.supervisor.fmt(f),
        }
    }
}
