//! The limiter: the verbs of core's `Limiter`, over a store that answers later.

use crate::error::OpenError;
use crate::options::SharedOptions;
use crate::process::process_id;
use crate::remote::Remote;
use crate::store::Store;
use crate::validate::validate;
use ratelimit_core::driver::{CallError, Operation, Reply, Supervisor};
use ratelimit_core::{AsKey, Decision, KeyRef, Policy, Stats};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::coop::consume_budget;
use tokio::time::sleep;

/// A rate limiter that many processes share through a [`Store`]. It has the methods of
/// [`Limiter`](ratelimit_core::Limiter), and decides the same. For views, charges and blocks use the crate `ratelimit-any`.
///
/// Each call takes one round trip to the store. While the store is busy, a limiter in this process decides; while it has
/// failed, [`on_store_error`](SharedOptions::on_store_error) does. Such a decision is marked
/// [`degraded`](Decision::degraded). If the caller drops a call, its permits are given back. The methods need a tokio
/// runtime with time.
#[derive(Debug)]
pub struct Shared(#[doc(hidden)] pub Arc<Supervisor>);

impl Shared {
    /// Makes a limiter. All processes that pass the same name, policies and store share it.
    ///
    /// It returns at once, also if the store cannot be reached.
    ///
    /// # Errors
    /// If the name is empty, a policy is out of range, or the store does not support it.
    pub fn new(policies: &[Policy], name: &str, store: &dyn Store) -> Result<Shared, OpenError> {
        SharedOptions::new().open(policies, name, store)
    }

    pub(crate) fn with_options(
        policies: &[Policy],
        name: &str,
        store: &dyn Store,
        options: &SharedOptions,
    ) -> Result<Shared, OpenError> {
        validate(name, policies, options.settings.max_identities)?;
        let backend = Remote::open(store, name, policies, None)?;
        Ok(Shared(Arc::new(Supervisor::alone(name, policies, backend, options.settings.clone())?)))
    }

    /// Decides now, and takes one permit if allowed.
    pub async fn check(&self, key: impl AsKey) -> Decision {
        let check = Operation::Decide { key: key.as_key(), cost: 1, take: true };
        self.run(check, None).await.expect("every store can take one permit").decision()
    }

    /// Decides now, and takes `cost` permits if allowed.
    ///
    /// # Errors
    /// If `cost` is not in `1 ..= 2^32-1`, or the store counts single calls only.
    pub async fn check_cost(&self, key: impl AsKey, cost: u64) -> Result<Decision, CallError> {
        self.decide(key.as_key(), None, cost, true).await
    }

    /// Decides at `now_ms`, and takes `cost` permits if allowed. For tests: other processes use the store's clock.
    ///
    /// # Errors
    /// If `now_ms` or `cost` is out of range. Then nothing changes.
    pub async fn check_at(&self, key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, CallError> {
        self.decide(key.as_key(), Some(now_ms), cost, true).await
    }

    /// Checks each key in order; in Redis or a cluster all in about one round trip. A key that is repeated is checked again.
    ///
    /// # Errors
    /// If `cost` is not in `1 ..= 2^32-1`, or the store counts single calls only. Then nothing changes.
    pub async fn check_many<K: AsKey>(&self, keys: &[K], cost: u64) -> Result<Vec<Decision>, CallError> {
        self.0.start_many(keys, cost, None).finish(sleep).await
    }

    /// Returns the decision that [`check`](Shared::check) would make, and takes nothing.
    ///
    /// # Errors
    /// If the store can only count.
    pub async fn peek(&self, key: impl AsKey) -> Result<Decision, CallError> {
        self.decide(key.as_key(), None, 1, false).await
    }

    /// Returns the decision that [`check_cost`](Shared::check_cost) would make, and takes nothing.
    ///
    /// # Errors
    /// If `cost` is not in `1 ..= 2^32-1`, or the store can only count.
    pub async fn peek_cost(&self, key: impl AsKey, cost: u64) -> Result<Decision, CallError> {
        self.decide(key.as_key(), None, cost, false).await
    }

    /// Returns the decision that [`check_at`](Shared::check_at) would make, and takes nothing.
    ///
    /// # Errors
    /// If `now_ms` or `cost` is out of range, or the store can only count.
    pub async fn peek_at(&self, key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, CallError> {
        self.decide(key.as_key(), Some(now_ms), cost, false).await
    }

    /// Returns the largest cost that a check would allow now. It is 0 if there is none.
    ///
    /// # Errors
    /// If the store can only count.
    pub async fn remaining(&self, key: impl AsKey) -> Result<u32, CallError> {
        self.run(Operation::Remaining(key.as_key()), None).await.map(Reply::permits)
    }

    /// Does the same as [`remaining`](Shared::remaining), at `now_ms`. For tests.
    ///
    /// # Errors
    /// If `now_ms` is out of range, or the store can only count.
    pub async fn remaining_at(&self, key: impl AsKey, now_ms: u64) -> Result<u32, CallError> {
        self.run(Operation::Remaining(key.as_key()), Some(now_ms)).await.map(Reply::permits)
    }

    /// Gives back what an allowed decision took, as [`Limiter::refund`](ratelimit_core::Limiter::refund) does; returns the
    /// permits. It is 0 if the store cannot be used.
    ///
    /// # Errors
    /// If the store can only count.
    pub async fn refund(&self, key: impl AsKey, decision: &Decision) -> Result<u32, CallError> {
        self.run(Operation::Refund { key: key.as_key(), decision: *decision }, None).await.map(Reply::permits)
    }

    /// Does the same as [`refund`](Shared::refund), at `now_ms`. For tests.
    ///
    /// # Errors
    /// If `now_ms` is out of range, or the store can only count.
    pub async fn refund_at(&self, key: impl AsKey, decision: &Decision, now_ms: u64) -> Result<u32, CallError> {
        self.run(Operation::Refund { key: key.as_key(), decision: *decision }, Some(now_ms)).await.map(Reply::permits)
    }

    /// Forgets a key for all processes; returns whether it was stored. It is false if the store cannot be used.
    ///
    /// # Errors
    /// If the store can only count.
    pub async fn reset(&self, key: impl AsKey) -> Result<bool, CallError> {
        self.run(Operation::Reset(key.as_key()), None).await.map(|reply| reply.count() > 0)
    }

    /// Forgets every key, for all processes. The counts of [`stats`](Shared::stats) stay.
    ///
    /// # Errors
    /// If the store can only count.
    pub async fn clear(&self) -> Result<(), CallError> {
        self.run(Operation::Clear, None).await.map(drop)
    }

    /// Returns the decisions of this process, counted since the limiter was made.
    pub fn stats(&self) -> Stats {
        self.0.stats()
    }

    /// Returns the name.
    pub fn name(&self) -> &str {
        self.0.name()
    }

    /// Returns the policies. A decision's `policy` is an index into them.
    pub fn policies(&self) -> &[Policy] {
        self.0.policies()
    }

    /// Waits until `cost` permits are taken, like `Limiter::consume`. `None` as the timeout waits for ever.
    ///
    /// The calls of a process get their permits in the order in which they came. Processes have no order among them. If
    /// the future is dropped, nothing is taken.
    ///
    /// # Errors
    /// If `cost` is out of range, the limiter is closed, or too many calls wait.
    pub async fn consume(&self, key: impl AsKey, cost: u64, timeout: Option<Duration>) -> Result<Decision, CallError> {
        self.0.queue().enter_process(process_id());
        self.0.wait(key.as_key(), cost, timeout).finish(sleep).await
    }

    /// Waits until a write to the store has worked. For start-up and health checks.
    ///
    /// # Errors
    /// [`CallError::NotReady`] with the cause, after the timeout.
    pub async fn ready(&self, timeout: Duration) -> Result<(), CallError> {
        self.0.start_ready(Some(timeout)).finish(sleep).await
    }

    /// Ends all calls of this process that wait, and lets later ones fail at once. All other calls go on.
    pub fn close(&self) {
        self.0.close();
    }

    async fn decide(&self, key: KeyRef<'_>, at_ms: Option<u64>, cost: u64, take: bool) -> Result<Decision, CallError> {
        self.run(Operation::decide(key, cost, take, at_ms)?, at_ms).await.map(Reply::decision)
    }

    async fn run(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Result<Reply, CallError> {
        // A loop of calls that are answered at once has to let other tasks run.
        consume_budget().await;
        self.0.start(operation, at_ms).finish(sleep).await
    }
}
