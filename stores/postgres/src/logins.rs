//! The backoff after rejected credentials. Supavisor bans an IP address after 10 rejected logins in 150 seconds, which
//! would lock the application out too.

use crate::errors::{duplicate, rejects_credentials};
use crate::history::Local;
use std::io;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::Instant;

const WINDOW: Duration = Duration::from_secs(150);
const LONGEST_PAUSE_S: u64 = 32;

#[derive(Default)]
pub(crate) struct Logins(Local<Option<Pause>>);

struct Pause {
    until: Instant,
    /// The rejected logins since there was a whole window without any.
    rejected: u32,
    error: io::Error,
}

impl Logins {
    /// Runs `connect`, or repeats the last rejection during a pause. `connect` counts its logins in `started`: it can
    /// try several addresses, each with and without TLS.
    pub(crate) async fn paced<T>(
        &self,
        started: &AtomicU32,
        connect: impl Future<Output = io::Result<T>>,
    ) -> io::Result<T> {
        self.0.with(|pause| match pause {
            Some(pause) if Instant::now() < pause.until => Err(duplicate(&pause.error)),
            _ => Ok(()),
        })?;
        connect.await.inspect_err(|error| self.failed(error, started.load(Relaxed), Instant::now()))
    }

    /// Pauses for 1, 4, 16 and then 32 seconds per login, so that at most 9 fall into a window.
    fn failed(&self, error: &io::Error, logins: u32, now: Instant) {
        if logins == 0 || !rejects_credentials(error) {
            return;
        }
        self.0.with(|pause| {
            let earlier = pause.take().filter(|last| now < last.until + WINDOW).map_or(0, |last| last.rejected);
            let rejected = earlier.saturating_add(logins);
            let each = Duration::from_secs(4_u64.saturating_pow(rejected - 1).min(LONGEST_PAUSE_S));
            *pause = Some(Pause { until: now + each * logins, rejected, error: duplicate(error) });
        });
    }
}
