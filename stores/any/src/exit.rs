//! Lets the releases that are on their way reach the store before the process exits.

use ratelimit_core::concurrency::Releases;
use ratelimit_shared::{PerProcess, at_exit, now_ms, uncancellable};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::thread;
use std::time::Duration;

/// The releases of a concurrency limit, with its deadline.
type Queue = (Weak<Releases>, u64);

static QUEUES: PerProcess<Mutex<Vec<Queue>>> = PerProcess::new();
/// The child of a fork inherits the handler.
static HAS_HANDLER: AtomicBool = AtomicBool::new(false);

/// Makes a normal exit wait up to one deadline for these releases.
pub(crate) fn await_at_exit(releases: &Arc<Releases>, deadline_ms: u64) {
    if !HAS_HANDLER.swap(true, Ordering::Relaxed) {
        at_exit(await_releases);
    }
    let queues = QUEUES.get(Mutex::default);
    let mut queues = queues.lock().unwrap_or_else(PoisonError::into_inner);
    if queues.len() == queues.capacity() {
        queues.retain(|(releases, _)| releases.strong_count() > 0);
    }
    queues.push((Arc::downgrade(releases), deadline_ms));
}

/// It only reads, because the exiting thread has lost its thread-local variables.
extern "C" fn await_releases() {
    let queues = QUEUES.get(Mutex::default).lock().unwrap_or_else(PoisonError::into_inner).clone();
    let began_ms = now_ms();
    for (releases, deadline_ms) in queues {
        let Some(releases) = releases.upgrade() else { continue };
        while now_ms() < began_ms + deadline_ms && releases.has_pending_since(now_ms().saturating_sub(deadline_ms)) {
            uncancellable(|| thread::sleep(Duration::from_millis(1)));
        }
    }
}
