//! Waits while tokio's time is paused. That time is virtual, so these durations are exact.

use ratelimit_core::{Clock, Config, Limiter, Policy};
use std::time::Duration;
use tokio::time::{Instant, timeout};

const HOUR: Duration = Duration::from_secs(3_600);

#[tokio::test(start_paused = true)]
async fn waits_and_their_timeouts_follow_the_time_of_tokio() {
    let limiter = Limiter::from_config(Config::new(Policy::token_bucket(1, 1, HOUR)).clock(Clock::tokio()));
    let (limiter, start) = (limiter.expect("the policy is valid"), Instant::now());
    let wait = async |at_most| {
        let decision = timeout(9 * HOUR, limiter.consume("ada", 1, at_most)).await.expect("it does not overrun");
        (decision.expect("the cost is valid").is_allowed(), start.elapsed())
    };
    let ends = tokio::join!(biased; wait(None), wait(None), wait(Some(3 * HOUR / 2)), wait(None));
    assert_eq!(ends, ((true, Duration::ZERO), (true, HOUR), (false, HOUR), (true, 2 * HOUR)));
}

#[test]
fn the_clock_of_tokio_starts_at_unix_time() {
    let before_ms = Clock::system().now_ms();
    assert!(Clock::tokio().now_ms() >= before_ms);
}
