//! Limits each user's reports across all machines that use one Redis server.
//!
//! Run it in two terminals: `cargo run --package ratelimit-redis --example reports -- redis://127.0.0.1:6379 ada`

use ratelimit_core::Policy;
use ratelimit_redis::Redis;
use ratelimit_shared::{OnStoreError, SharedOptions};
use std::error::Error;

#[tokio::main]
#[allow(clippy::print_stdout, reason = "the program shows what it decides")]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let (Some(address), Some(user)) = (arguments.next(), arguments.next()) else {
        return Err("write the address of the server and the name of a user".into());
    };
    let redis = Redis::new(&address)?;
    // Failing open would remove the limit, so use the local fallback while the server is down.
    let options = SharedOptions::new().on_store_error(OnStoreError::Local);
    let limiter = options.open(&Policy::parse_stack("3/minute; sliding 20/day")?, "reports", &redis)?;
    for attempt in 1..=5 {
        let decision = limiter.check(&user).await;
        let wait = decision.retry_after_seconds().unwrap_or(0);
        match decision.is_allowed() {
            true => println!("attempt {attempt}: allowed, {} left", decision.remaining),
            false => println!("attempt {attempt}: denied, try again in {wait} s"),
        }
    }
    Ok(())
}
