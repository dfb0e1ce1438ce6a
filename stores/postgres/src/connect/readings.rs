//! Chooses between the two readings of an ambiguous URL.
//!
//! The literal one goes first. That order is fixed, because it decides which database has the counters. The first that
//! connects stays, so that an outage cannot move a process to other counters.

use crate::errors::{code, is_exhausted};
use crate::parameters::Reading::{self, Alternative, Literal};
use crate::url::Url;
use ratelimit_shared::net::within_after_dns;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

/// How long a silent port delays the other: half the timeout of a login.
const FIRST_PORT_MS: u64 = 5_000;
const UNDECIDED: u8 = 0;
const LITERAL: u8 = 1;
const ALTERNATIVE: u8 = 2;

/// Calls `open` with the reading that is known to work, or else with each in turn.
pub(crate) async fn connect<'a, T, F>(
    url: &'a Arc<Url>,
    chosen: &AtomicU8,
    open: impl Fn(&'a Arc<Url>, Reading) -> F,
) -> io::Result<T>
where
    F: Future<Output = io::Result<T>>,
{
    let Some(other) = url.alternative.as_ref() else { return open(url, Literal).await };
    let has_other_port = other.servers != url.servers;
    let first = match chosen.load(Ordering::Relaxed) {
        LITERAL => return open(url, Literal).await,
        ALTERNATIVE => return open(other, Alternative).await,
        _ if has_other_port => within_after_dns(FIRST_PORT_MS, open(url, Literal)).await,
        _ => open(url, Literal).await,
    };
    let has_replied = |error: &io::Error| !code(error).is_empty();
    // A server that is full or starting is the right one, only not ready.
    let is_unready = |error: &io::Error| is_exhausted(&error.to_string()) || code(error).starts_with("57");
    let (connection, reading) = match first {
        Err(error) if !is_unready(&error) && (has_other_port || has_replied(&error)) => {
            let cause = |second| if has_replied(&error) && !is_unready(&second) { error } else { second };
            (open(other, Alternative).await.map_err(cause)?, ALTERNATIVE)
        }
        first => (first?, LITERAL),
    };
    // Another connection of this process may have chosen meanwhile.
    match chosen.compare_exchange(UNDECIDED, reading, Ordering::Relaxed, Ordering::Relaxed) {
        Err(LITERAL) if reading != LITERAL => open(url, Literal).await,
        Err(ALTERNATIVE) if reading != ALTERNATIVE => open(other, Alternative).await,
        _ => Ok(connection),
    }
}
