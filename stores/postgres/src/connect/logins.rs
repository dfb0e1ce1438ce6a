//! The backoff after rejected credentials. Supavisor bans an IP address after 10 rejected logins in 150 seconds, which
//! would lock the application out too.

use crate::errors::duplicate;
use crate::local::Local;
use crate::parameters::Reading;
use std::io;
use std::time::Duration;
use tokio::time::Instant;

const WINDOW: Duration = Duration::from_secs(150);
const LONGEST_PAUSE_S: u64 = 32;

#[derive(Default)]
pub(crate) struct Logins(Local<Option<Pause>>);

/// A pause applies only where a login was rejected, so that it does not delay the recovery of another server.
struct Rejection {
    reading: Reading,
    server: String,
    error: io::Error,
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
    /// Returns the rejection that is repeated for a server without a login for now.
    pub(crate) fn rejection_at(&self, reading: Reading, server: &str) -> Option<io::Error> {
        self.find(|rejection| rejection.reading == reading && rejection.server == server)
    }

    /// Returns a rejection of any server, during the pause.
    pub(crate) fn any_rejection(&self) -> Option<io::Error> {
        self.find(|_| true)
    }

    fn find(&self, matches: impl Fn(&Rejection) -> bool) -> Option<io::Error> {
        self.0.with(|pause| {
            let pause = pause.as_ref().filter(|pause| Instant::now() < pause.until)?;
            pause.rejections.iter().find(|rejection| matches(rejection)).map(|rejection| duplicate(&rejection.error))
        })
    }

    /// Pauses for 1, 4, 16 and then 32 seconds per login, so that at most 9 fall into a window. A pause longer than
    /// the window would only delay the recovery.
    pub(crate) fn rejected(&self, reading: Reading, server: String, error: &io::Error, logins: u32) {
        let now = Instant::now();
        self.0.with(|pause| {
            let last = pause.take().filter(|last| now < last.until + WINDOW);
            let rejected = last.as_ref().map_or(0, |last| last.rejected).saturating_add(logins);
            let (logins, mut rejections) = match last {
                Some(last) if now < last.until => (last.logins + logins, last.rejections),
                _ => (logins, Vec::new()),
            };
            rejections.push(Rejection { reading, server, error: duplicate(error) });
            let each = Duration::from_secs(4_u64.saturating_pow(rejected.saturating_sub(1)).min(LONGEST_PAUSE_S));
            *pause = Some(Pause { until: now + WINDOW.min(each * logins), rejected, logins, rejections });
        });
    }
}
