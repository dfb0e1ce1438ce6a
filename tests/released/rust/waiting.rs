//! Calls of a `Limiter` that wait for permits.

#![expect(dead_code, reason = "it only has to compile")]

use ratelimit_core::queue::Permits;
use ratelimit_core::{Decision, Limiter, WaitError};
use std::time::Duration;

async fn consume(limiter: &Limiter, timeout: Option<Duration>) -> [Result<Decision, WaitError>; 3] {
    [
        limiter.consume("ada", 1_u64, timeout).await,
        limiter.consume_with("ada", 1_u64, timeout, tokio::time::sleep).await,
        limiter.consume_blocking("ada", 1_u64, timeout),
    ]
}

fn in_the_child_of_a_fork(limiter: &Limiter) {
    limiter.queue().enter_process(std::process::id());
}
