//! Waiting for the file's lock: backoff, the timeout, and whether a timeout means busy or failed.

use ratelimit_core::driver::Failure;
use ratelimit_shared::uncancellable;
use std::time::{Duration, Instant};

/// Spins before the first sleep.
const SPINS: u32 = 100;
/// Sleeps back off, so that many waiters leave the CPU to the lock's owner.
const MIN_PAUSE: Duration = Duration::from_micros(50);
const MAX_PAUSE: Duration = Duration::from_millis(2);
/// A call that has waited this long asks new calls to yield.
const URGENT: Duration = Duration::from_millis(10);
/// If a sleep overruns by this much, the lock's owner may have been starved of CPU too.
const LATE: Duration = Duration::from_millis(100);

/// Identifies one acquisition of the lock: the thread ID in the high half, the acquisition counter in the low half.
pub(crate) type Owner = u64;

/// The wait of one operation, which may take the lock several times.
pub(crate) struct LockWait {
    wait: Duration,
    /// When the first sleep began, and how long after that the last one ended.
    began: Option<Instant>,
    waited: Duration,
    spins: u32,
    first_owner: Option<Owner>,
    /// Evidence that the file is busy rather than failed, if there is any.
    busy: Option<&'static str>,
}

impl LockWait {
    pub(crate) fn new(wait: Duration) -> LockWait {
        LockWait { wait, began: None, waited: Duration::ZERO, spins: 0, first_owner: None, busy: None }
    }

    /// Notes that the lock has a new owner.
    pub(crate) fn note_new_owner(&mut self) {
        self.busy = Some("other calls had the lock until the deadline");
    }

    /// Sets the owner at the end of the last failed wait, 0 if none. A single attempt has no other owner to compare
    /// with.
    pub(crate) fn set_previous_owner(&mut self, last: Owner) {
        if self.wait.is_zero() && last != 0 {
            self.first_owner = Some(last);
        }
    }

    /// Spins or sleeps after an attempt that found the lock taken.
    ///
    /// # Errors
    /// If the timeout has expired.
    pub(crate) fn pause(&mut self, owner: Owner) -> Result<(), Failure> {
        if *self.first_owner.get_or_insert(owner) != owner {
            self.note_new_owner();
        }
        if self.waited >= self.wait {
            return Err(match self.busy {
                Some(cause) => Failure::Busy(cause.into()),
                None => Failure::Silence("another process did not release the lock before the deadline".into()),
            });
        }
        if self.spins < SPINS {
            self.spins += 1;
            std::hint::spin_loop();
        } else {
            self.sleep((self.waited / 2).clamp(MIN_PAUSE, MAX_PAUSE).min(self.wait - self.waited));
        }
        Ok(())
    }

    pub(crate) fn is_urgent(&self) -> bool {
        self.waited >= URGENT
    }

    /// Sleeps before an attempt if the timeout allows it. Returns whether it slept.
    pub(crate) fn yield_to_urgent(&mut self) -> bool {
        let has_time = self.waited + URGENT < self.wait;
        if has_time {
            self.sleep(MAX_PAUSE);
        }
        has_time
    }

    fn sleep(&mut self, pause: Duration) {
        let began = *self.began.get_or_insert_with(Instant::now);
        uncancellable(|| std::thread::sleep(pause));
        let waited = began.elapsed();
        if waited > std::mem::replace(&mut self.waited, waited) + pause + LATE {
            self.busy = Some("this process was held up while it waited for the lock");
        }
    }
}
