//! Overlapping attempts, so that one unresponsive server does not delay the next attempt.

use crate::now_ms;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use ratelimit_core::driver::Health;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// How long one of several addresses is tried alone.
const HEAD_START: Duration = Duration::from_millis(200);
/// A successful attempt, with TLS and a login, can take this many times as long as a rejected one.
const SUCCESS_PER_REJECTION: u32 = 3;

tokio::task_local! {
    static HEALTH: Arc<Health>;
}

/// Reports progress to the health of the current attempt, because its calls can time out before it ends. Does nothing
/// outside [`Attempts`].
pub fn with_health(report: impl FnOnce(&Health)) {
    let _ = HEALTH.try_with(|health| report(health));
}

/// Returns how long a connection may stall before it is replaced. The floor keeps a very short deadline from causing a
/// reconnect for each call.
pub fn reconnect_after_ms(deadline_ms: u64) -> u64 {
    deadline_ms.max(500)
}

/// Returns the timeout for connecting, and for waiting for a late reply.
pub fn lifetime_ms(deadline_ms: u64) -> u64 {
    deadline_ms.max(10_000)
}

pub fn timeout_error(time_ms: u64) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("no answer after {time_ms} ms"))
}

pub async fn within<T>(time_ms: u64, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(Duration::from_millis(time_ms), work).await.unwrap_or_else(|_| Err(timeout_error(time_ms)))
}

/// Starts each attempt when the previous one has failed or is slow. Returns the first success, or the most informative
/// error.
///
/// Once a server has said that it is exhausted, the others get only as long as a working one would need, so that calls
/// do not wait for a hung one.
pub async fn first_success<T>(
    tries: Vec<impl Future<Output = io::Result<T>>>,
    is_exhausted: fn(&str) -> bool,
) -> io::Result<T> {
    let mut tries = tries.into_iter().map(|attempt| async { (Instant::now(), attempt.await) });
    let mut running = FuturesUnordered::new();
    let (mut cause, mut grace) = (None, None);
    loop {
        let next = tries.next();
        let grace_now = grace.filter(|_| next.is_none());
        running.extend(next);
        match timeout(grace_now.unwrap_or(HEAD_START), running.next()).await {
            Ok(Some((_, Ok(value)))) => return Ok(value),
            Ok(Some((began, Err(error)))) if is_exhausted(&error.to_string()) => {
                // Calls whose deadline expires meanwhile count as busy too.
                with_health(|health| health.answered(now_ms(), false));
                (cause, grace) = (Some(error), Some(HEAD_START + SUCCESS_PER_REJECTION * began.elapsed()));
            }
            Ok(Some((_, Err(error)))) => {
                if grace.is_none() && (cause.is_none() || error.kind() == io::ErrorKind::Other) {
                    cause = Some(error);
                }
            }
            Err(_) if grace_now.is_none() => {}
            Ok(None) | Err(_) => return Err(cause.unwrap_or_else(|| io::Error::other("the host has no address"))),
        }
    }
}

/// Concurrent attempts at the same operation. They outlive the calls that started them.
#[derive(Debug)]
pub struct Attempts<T> {
    running: FuturesUnordered<BoxFuture<'static, io::Result<T>>>,
    began_ms: u64,
}

impl<T> Default for Attempts<T> {
    fn default() -> Attempts<T> {
        Attempts { running: FuturesUnordered::new(), began_ms: 0 }
    }
}

impl<T: 'static> Attempts<T> {
    pub fn is_running(&self) -> bool {
        !self.running.is_empty()
    }

    /// Returns whether to start another attempt: none is running and the last began `pause_ms` ago, or the last has
    /// stalled.
    pub fn is_due(&self, pause_ms: u64, deadline_ms: u64) -> bool {
        now_ms().saturating_sub(self.began_ms)
            >= if self.is_running() { reconnect_after_ms(deadline_ms) } else { pause_ms }
    }

    pub fn start(
        &mut self,
        deadline_ms: u64,
        health: &Arc<Health>,
        attempt: impl Future<Output = io::Result<T>> + Send + 'static,
    ) {
        self.began_ms = now_ms();
        self.running.push(within(lifetime_ms(deadline_ms), HEALTH.scope(health.clone(), attempt)).boxed());
    }

    /// Returns the result of a finished attempt. A success cancels the others.
    pub fn poll(&mut self, context: &mut Context<'_>) -> Option<io::Result<T>> {
        let Poll::Ready(Some(result)) = self.running.poll_next_unpin(context) else { return None };
        if result.is_ok() {
            self.running.clear();
        }
        Some(result)
    }
}
