//! The store's own rules. Its decisions are tested in `tests/testkit/tests/stores`, and failures in `python/tests`.

#![cfg(unix)]
#![allow(clippy::unwrap_used, reason = "tests")]

mod format;
mod rows;
mod urls;

use ratelimit_core::Policy;
use ratelimit_postgres::Postgres;
use ratelimit_shared::{Counts, Store};
use std::sync::Arc;

/// Opens a limit with a connection of its own, as another process would.
fn open(url: &str, limit: &str) -> Arc<dyn Counts> {
    Postgres::new(url).unwrap().open("api", &Policy::parse_stack(limit).unwrap()).unwrap()
}

/// Lets the store work until something is true, at most for a minute.
async fn until(mut is_true: impl AsyncFnMut() -> bool) {
    let start = std::time::Instant::now();
    while !is_true().await {
        assert!(start.elapsed().as_secs() < 60, "it did not happen");
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
}
