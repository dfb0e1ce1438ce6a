//! Limits each user's reports across all machines that use one Redis server.
//!
//! Run it in two terminals: `cargo run --package ratelimit-any --example reports -- redis://127.0.0.1:6379 ada`

use ratelimit_any::Options;
use std::error::Error;

#[allow(clippy::print_stdout, reason = "the program shows what it decides")]
fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let (Some(url), Some(user)) = (arguments.next(), arguments.next()) else {
        return Err("write the URL of the server and the name of a user".into());
    };
    let options = Options::new().name("reports").address(&url);
    let limiter = options.open_str("3/minute; sliding 20/day")?;
    for attempt in 1..=5 {
        let decision = limiter.check(&user).wait();
        let wait = decision.retry_after_seconds().unwrap_or(0);
        match decision.is_allowed() {
            true => println!("attempt {attempt}: allowed, {} left", decision.remaining),
            false => println!("attempt {attempt}: denied, try again in {wait} s"),
        }
    }
    Ok(())
}
