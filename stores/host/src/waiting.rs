//! Calls that wait for permits.
//!
//! The queue is one of this process. Another process can give permits back without waking anyone here, so a call may
//! wait until its next try.

use crate::any::AnyLimiter;
use crate::limiter::HostLimiter;
use ratelimit_core::driver::{Operation, Reply};
use ratelimit_core::queue::{Permits, Queue, Waiting};
use ratelimit_core::{AsKey, Decision, KeyRef, WaitError};
use ratelimit_shared::process_id;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

impl HostLimiter {
    /// Waits until `cost` permits are taken, like `Limiter::consume`. It needs the runtime tokio.
    ///
    /// The calls of a process get their permits in the order in which they came. Processes have no order among them.
    ///
    /// # Errors
    /// If `cost` is out of range, the limiter is closed, or too many calls wait.
    #[cfg(feature = "tokio")]
    pub async fn consume(&self, key: impl AsKey, cost: u64, timeout: Option<Duration>) -> Result<Decision, WaitError> {
        self.consume_with(key, cost, timeout, tokio::time::sleep).await
    }

    /// Does the same as `consume`, with any timer, like [`Limiter::consume_with`](ratelimit_core::Limiter::consume_with).
    ///
    /// # Errors
    /// If `cost` is out of range, the limiter is closed, or too many calls wait.
    pub async fn consume_with<S: Future>(
        &self,
        key: impl AsKey,
        cost: u64,
        timeout: Option<Duration>,
        sleep: impl Fn(Duration) -> S,
    ) -> Result<Decision, WaitError> {
        Waiting::new(key, cost, timeout)?.wait(self, sleep).await
    }

    /// Does the same as `consume`, and blocks the thread while it waits.
    ///
    /// # Errors
    /// If `cost` is out of range, the limiter is closed, or too many calls wait.
    pub fn consume_blocking(
        &self,
        key: impl AsKey,
        cost: u64,
        timeout: Option<Duration>,
    ) -> Result<Decision, WaitError> {
        Waiting::new(key, cost, timeout)?.wait_blocking(self)
    }

    /// Ends all calls of this process that wait, and lets later ones fail at once. All other calls go on.
    pub fn close(&self) {
        self.queue().close();
    }
}

impl Permits for HostLimiter {
    fn queue(&self) -> &Arc<Queue> {
        let queue = self.supervisor.queue();
        queue.enter_process(process_id());
        queue
    }

    fn now_ms(&self) -> u64 {
        HostLimiter::now_ms(self)
    }

    fn attempt(&self, key: KeyRef<'_>, now_ms: u64, cost: u32, take: bool) -> Decision {
        self.attempt_waiting(key, now_ms, cost, take, None)
    }

    fn attempt_waiting(&self, key: KeyRef<'_>, now_ms: u64, cost: u32, take: bool, left_ms: Option<u64>) -> Decision {
        self.supervisor.attempt(Operation::Decide { key, cost, take }, now_ms, left_ms)
    }

    fn count(&self, decision: &Decision) {
        self.supervisor.count_attempt(decision);
    }

    fn give_back(&self, key: KeyRef<'_>, decision: &Decision) -> u32 {
        self.supervisor.roll_back(key, *decision, None, i64::MAX).wait().map_or(0, Reply::permits)
    }
}

impl AnyLimiter {
    /// Waits until `cost` permits are taken, and blocks the thread.
    ///
    /// # Errors
    /// If `cost` is out of range, the limiter is closed, or too many calls wait.
    pub fn consume_blocking(
        &self,
        key: impl AsKey,
        cost: u64,
        timeout: Option<Duration>,
    ) -> Result<Decision, WaitError> {
        // Not by the limiter in memory itself, which does not notice a fork.
        Waiting::new(key, cost, timeout)?.wait_blocking(self)
    }

    fn permits(&self) -> &dyn Permits {
        match self {
            AnyLimiter::Memory(limiter) => limiter,
            AnyLimiter::Host(limiter) => &**limiter,
        }
    }
}

impl Permits for AnyLimiter {
    fn queue(&self) -> &Arc<Queue> {
        let queue = self.permits().queue();
        queue.enter_process(process_id());
        queue
    }

    fn now_ms(&self) -> u64 {
        self.permits().now_ms()
    }

    fn wakes_sleepers(&self) -> bool {
        self.permits().wakes_sleepers()
    }

    fn attempt(&self, key: KeyRef<'_>, now_ms: u64, cost: u32, take: bool) -> Decision {
        self.permits().attempt(key, now_ms, cost, take)
    }

    fn attempt_waiting(&self, key: KeyRef<'_>, now_ms: u64, cost: u32, take: bool, left_ms: Option<u64>) -> Decision {
        self.permits().attempt_waiting(key, now_ms, cost, take, left_ms)
    }

    fn count(&self, decision: &Decision) {
        self.permits().count(decision);
    }

    fn give_back(&self, key: KeyRef<'_>, decision: &Decision) -> u32 {
        self.permits().give_back(key, decision)
    }
}
