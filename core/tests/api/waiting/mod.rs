//! Calls that wait for permits.

mod calls;
#[cfg(feature = "tokio")]
mod paused;
#[cfg(feature = "tokio")]
mod stalled;
#[cfg(feature = "std")]
mod threads;
mod vectors;
mod wake_ups;

use ratelimit_core::{Config, Limiter, ManualClock, Policy};

/// Creates a limiter and its clock, which shows 0.
fn limiter(policies: &str) -> (Limiter, ManualClock) {
    let clock = ManualClock::new(0).expect("0 is in range");
    let policies = Policy::parse_stack(policies).expect("the text is a policy");
    (Limiter::from_config(Config::with_clock(policies, clock.clone())).expect("the policies are in range"), clock)
}
