//! Gives each new connection the current TLS settings. Files are reread on another thread, because a disk can hang.

use crate::net::connection::lock;
use crate::net::renewal::Renewal;
use crate::net::tls::Tls;
use ratelimit_shared::spawn_thread;
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// How long connections wait for one reading of the files. Discovery and the peer's handshake wait longer.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// Rereads the certificate files. It may block for any time.
pub(crate) type Renew = Arc<dyn Fn() -> Renewal + Send + Sync>;

pub(crate) struct Credentials {
    renew: Option<Renew>,
    current: Arc<Mutex<Current>>,
    /// The latest reading. Only one is in flight, however many connections arrive.
    reading: Mutex<Option<Reading>>,
}

struct Current {
    tls: Arc<Tls>,
    problems: Vec<String>,
    /// Why changed files are not in use. A file that is merely unreadable has not changed.
    rejection: Option<String>,
}

#[derive(Clone)]
struct Reading {
    deadline: Instant,
    /// Nothing is sent. The channel closes when the thread has finished.
    thread: watch::Receiver<()>,
}

impl Reading {
    fn is_in_flight(&self) -> bool {
        self.thread.has_changed().is_ok()
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credentials")
    }
}

impl Credentials {
    /// Without `renew`, the settings never change.
    pub(crate) fn new(tls: Tls, renew: Option<Renew>) -> Credentials {
        let current = Arc::new(Mutex::new(Current { tls: Arc::new(tls), problems: Vec::new(), rejection: None }));
        Credentials { renew, current, reading: Mutex::default() }
    }

    /// Returns the settings for a new connection: those in the files, or else the last good ones.
    pub(crate) async fn for_connection(&self) -> Arc<Tls> {
        if let Some(renew) = &self.renew {
            let Reading { deadline, mut thread } = self.start_or_join_reading(renew);
            let _ = timeout_at(deadline, thread.changed()).await;
        }
        lock(&self.current).tls.clone()
    }

    /// Returns why the settings may be older than the files.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems = lock(&self.current).problems.clone();
        let is_overdue = |reading: &Reading| reading.is_in_flight() && Instant::now() >= reading.deadline;
        if lock(&self.reading).as_ref().is_some_and(is_overdue) {
            problems.push(format!("rereading the certificate files takes more than {READ_TIMEOUT:?}"));
        }
        problems
    }

    /// Returns why the latest reading has rejected a renewal, if it has.
    pub(crate) fn rejection(&self) -> Option<String> {
        lock(&self.current).rejection.clone()
    }

    fn start_or_join_reading(&self, renew: &Renew) -> Reading {
        let mut latest = lock(&self.reading);
        if let Some(reading) = &*latest
            && reading.is_in_flight()
        {
            return reading.clone();
        }
        let (finished, thread) = watch::channel(());
        let (renew, current) = (renew.clone(), self.current.clone());
        // The thread is detached. A runtime's shutdown would wait for a read that hangs in its blocking pool.
        let started = spawn_thread("ratelimit-certs", move || {
            let renewal = renew();
            let mut current = lock(&current);
            if let Some(tls) = renewal.tls {
                current.tls = Arc::new(tls);
            }
            current.rejection = renewal.is_rejected.then(|| renewal.problems.join("; "));
            current.problems = renewal.problems;
            drop(finished);
        });
        if let Err(error) = started {
            lock(&self.current).problems = vec![format!("no thread can reread the certificate files: {error}")];
        }
        latest.insert(Reading { deadline: Instant::now() + READ_TIMEOUT, thread }).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::{Credentials, READ_TIMEOUT, Renewal, Tls};
    use std::sync::{Arc, Mutex, mpsc};
    use tokio::time::Instant;

    #[tokio::test(start_paused = true)]
    async fn a_hung_read_delays_connections_once_and_counts_when_it_returns() {
        let tls = || Tls::with_secret(&[7; 32]).unwrap();
        let (disk, results) = mpsc::channel();
        let results = Mutex::new(results);
        let renew = move || results.lock().unwrap().recv().unwrap_or_default();
        let (credentials, began) = (Credentials::new(tls(), Some(Arc::new(renew))), Instant::now());
        let first = credentials.for_connection().await;
        assert!(Arc::ptr_eq(&first, &credentials.for_connection().await));
        assert_eq!(began.elapsed(), READ_TIMEOUT);
        assert_eq!(credentials.problems(), ["rereading the certificate files takes more than 1s"]);

        disk.send(Renewal { tls: Some(tls()), ..Renewal::default() }).unwrap();
        while !credentials.problems().is_empty() {
            std::thread::yield_now();
        }
        assert!(!Arc::ptr_eq(&first, &credentials.for_connection().await));
    }
}
