//! The backoff after rejected credentials. Supavisor bans an IP address after 10 rejected logins in 150 seconds, which
//! would lock the application out too.

use crate::errors::duplicate;
use crate::history::Local;
use crate::parameters::Reading;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const WINDOW: Duration = Duration::from_secs(150);
const LONGEST_PAUSE_S: u64 = 32;

#[derive(Default)]
pub(crate) struct Logins(Local<Option<Pause>>);

/// A pause applies only where a login was rejected, so that it does not delay the recovery of another server.
#[derive(Clone)]
pub(crate) struct Rejection {
    pub(crate) reading: Reading,
    pub(crate) address: String,
    pub(crate) error: Arc<io::Error>,
}

struct Pause {
    until: Instant,
    /// The rejected logins since there was a whole window without any.
    rejected: u32,
    /// Those of them that this pause makes up for.
    logins: u32,
    rejections: Vec<Rejection>,
}

impl Logins {
    /// Returns the rejections that are repeated without a login for now.
    pub(crate) fn paused(&self) -> Vec<Rejection> {
        self.0.with(|pause| match pause {
            Some(pause) if Instant::now() < pause.until => pause.rejections.clone(),
            _ => Vec::new(),
        })
    }

    /// Pauses for 1, 4, 16 and then 32 seconds per login, so that at most 9 fall into a window. A pause longer than
    /// the window would only delay the recovery.
    pub(crate) fn rejected(&self, reading: Reading, address: String, error: &io::Error, logins: u32) {
        let now = Instant::now();
        self.0.with(|pause| {
            let last = pause.take().filter(|last| now < last.until + WINDOW);
            let rejected = last.as_ref().map_or(0, |last| last.rejected).saturating_add(logins);
            let (logins, mut rejections) = match last {
                Some(last) if now < last.until => (last.logins + logins, last.rejections),
                _ => (logins, Vec::new()),
            };
            rejections.push(Rejection { reading, address, error: Arc::new(duplicate(error)) });
            let each = Duration::from_secs(4_u64.saturating_pow(rejected.saturating_sub(1)).min(LONGEST_PAUSE_S));
            *pause = Some(Pause { until: now + WINDOW.min(each * logins), rejected, logins, rejections });
        });
    }
}
