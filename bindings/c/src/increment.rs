//! A custom store, implemented by a callback.

use core::cell::Cell;
use core::ffi::{c_char, c_void};
use core::mem::ManuallyDrop;
use ratelimit_core::driver::{Executor, Failure, Incrementer, Task};
use ratelimit_core::{Clock, Hit};
use std::ffi::CString;
use std::future::poll_fn;
use std::sync::{Arc, OnceLock};
use std::task::Poll;

/// A custom store: atomically increments the counter of `key` in window number `window`, and writes its new value to
/// `count`. Returns 0 on success. Any other value is a store failure, and config.on_store_error decides the check.
///
/// `key` is short, printable ASCII, NUL-terminated, and valid until the callback returns. If the key is already in a
/// newer window, count the call in that one. The counter can be deleted from the Unix time `expires_at_ms` on.
///
/// It runs on the thread of the check, or on a library thread for an asynchronous call. No lock is held, so it must be
/// thread-safe. It must return normally, and should time out before config.deadline_ms. `context` is
/// config.increment_context.
pub type ratelimit_increment_fn = Option<
    unsafe extern "C" fn(
        context: *mut c_void,
        key: *const c_char,
        window: u64,
        expires_at_ms: u64,
        count: *mut u64,
    ) -> i32,
>;

/// The caller's function, if there is one, and its argument.
#[derive(Clone, Copy)]
pub(crate) struct Increment {
    pub(crate) function: ratelimit_increment_fn,
    pub(crate) context: *mut c_void,
}

// SAFETY: the header says that any thread may call the function with its context.
unsafe impl Send for Increment {}
// SAFETY: the header says that several threads may do so at once.
unsafe impl Sync for Increment {}

impl Increment {
    pub(crate) const NONE: Increment = Increment { function: None, context: core::ptr::null_mut() };

    fn count(&self, hit: &Hit) -> Result<u64, String> {
        let function = self.function.ok_or("config.increment is NULL")?;
        let (key, mut count) = (CString::new(hit.key.as_str()).unwrap_or_default(), 0);
        // SAFETY: the header requires a function that takes this context for as long as the limiter lives.
        match unsafe { function(self.context, key.as_ptr(), hit.window, hit.expires_at_ms, &mut count) } {
            0 if count > 0 => Ok(count),
            0 => Err("config.increment returned 0 and wrote no count".to_owned()),
            status => Err(format!("config.increment returned {status}")),
        }
    }
}

/// Hands each call of the function to the thread that polls its request. That thread knows whether it may block, and
/// keeps the function's context valid.
#[derive(Clone)]
pub(crate) struct OnPoller;

impl Incrementer for OnPoller {
    fn increment(&self, hit: Hit, send_until_ms: u64) -> Task<Result<u64, Failure>> {
        let job = Arc::new(Job { hit, send_until_ms, count: OnceLock::new() });
        Box::pin(poll_fn(move |_| {
            if let Some(count) = job.count.get() {
                return Poll::Ready(count.clone());
            }
            // Each poll offers the job, because the thread that starts an asynchronous call does not take it.
            if replace_offered(None).is_some() {
                replace_offered(Some(Some(Arc::clone(&job))));
            }
            Poll::Pending
        }))
    }
}

impl Executor for OnPoller {
    /// A poller waits for the function however long it takes, so only a cancelled call leaves a task behind.
    fn spawn(&self, _: Task<()>, _: u64) {}

    fn waits_for_caller(&self) -> bool {
        true
    }
}

/// One call of the function. It wakes nobody: whoever takes it polls again after it has ended.
pub(crate) struct Job {
    hit: Hit,
    send_until_ms: u64,
    count: OnceLock<Result<u64, Failure>>,
}

impl Job {
    pub(crate) fn run(&self, increment: Increment) {
        let _ = self.count.set(increment.count(&self.hit).map_err(Failure::Error));
    }

    /// Runs the job after a wait for a thread, unless its deadline has passed.
    pub(crate) fn run_unless_overdue(&self, increment: Increment) {
        if Clock::system().now_ms() <= self.send_until_ms {
            self.run(increment);
        } else {
            self.fail(Failure::not_sent());
        }
    }

    pub(crate) fn fail(&self, failure: Failure) {
        let _ = self.count.set(Err(failure));
    }
}

/// The job that a poll has offered. It is `None` outside [`with_job`].
type Offered = Option<Option<Arc<Job>>>;

thread_local! {
    /// It has no destructor, so it stays valid for calls from the thread's other destructors.
    static OFFERED: Cell<ManuallyDrop<Offered>> = const { Cell::new(ManuallyDrop::new(None)) };
}

#[inline]
fn replace_offered(new: Offered) -> Offered {
    ManuallyDrop::into_inner(OFFERED.replace(ManuallyDrop::new(new)))
}

/// Polls a call, and also returns the job that must end before the next poll.
#[inline]
pub(crate) fn with_job<T>(poll: impl FnOnce() -> T) -> (T, Option<Arc<Job>>) {
    let outer = replace_offered(Some(None));
    (poll(), replace_offered(outer).flatten())
}
