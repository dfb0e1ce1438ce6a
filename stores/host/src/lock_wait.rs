//! How long one operation waits for the lock, and what it means if it does not get it.

use ratelimit_core::driver::Failure;
use std::time::{Duration, Instant};

/// Attempts before the first pause.
const SPINS: u32 = 100;
/// Pauses get longer, so that many who wait leave the processor to the owner.
const MIN_PAUSE: Duration = Duration::from_micros(50);
const MAX_PAUSE: Duration = Duration::from_millis(2);
/// A call that has waited so long asks new calls to give way.
const URGENT: Duration = Duration::from_millis(10);
/// If a pause takes so much longer, the owner of the lock may have had no processor either.
const LATE: Duration = Duration::from_millis(100);

/// Who has the lock: a thread in the high half, and in the low half how often the lock had been taken.
pub(crate) type Owner = u64;

/// The wait of one operation, which may take the lock several times.
pub(crate) struct LockWait {
    wait: Duration,
    /// When the first pause began, and how long after that the last one ended.
    began: Option<Instant>,
    waited: Duration,
    spins: u32,
    first_owner: Option<Owner>,
    /// Why the file is only busy, if there was a sign of that.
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

    /// Takes the owner at the end of the last failed wait, 0 if none. A single try has no other owner to compare with.
    pub(crate) fn set_previous_owner(&mut self, last: Owner) {
        if self.wait.is_zero() && last != 0 {
            self.first_owner = Some(last);
        }
    }

    /// Waits a moment after an attempt that found the lock taken.
    ///
    /// # Errors
    /// If the time is over.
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

    /// Pauses before an attempt, if there is time for it; returns whether it did.
    pub(crate) fn yield_to_urgent(&mut self) -> bool {
        let has_time = self.waited + URGENT < self.wait;
        if has_time {
            self.sleep(MAX_PAUSE);
        }
        has_time
    }

    fn sleep(&mut self, pause: Duration) {
        let began = *self.began.get_or_insert_with(Instant::now);
        std::thread::sleep(pause);
        let waited = began.elapsed();
        if waited > std::mem::replace(&mut self.waited, waited) + pause + LATE {
            self.busy = Some("this process was held up while it waited for the lock");
        }
    }
}
