//! Warnings.

use crate::callbacks::WARNINGS;
use crate::status::ratelimit_status;
use crate::stderr;
use core::cell::Cell;
use core::ffi::{CStr, c_char, c_void};
use core::mem::ManuallyDrop;
use core::sync::atomic::{AtomicU64, Ordering};
use ratelimit_any::{admit_to_log, log_line, silence_exit, uncancellable};
use std::ffi::CString;
use std::sync::{PoisonError, RwLock};

/// The kinds of warnings.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ratelimit_warning {
    /// The process has forked since the limiter was created. Parent and child have separate counters, so a key can use
    /// its whole limit in each. Each child gets the warning once, on its first call with the limiter.
    RATELIMIT_WARNING_FORKED = 1,
    /// A store is busy or has failed (at most once a second), or has recovered. Also reports a limiter that is full (at
    /// most once a minute), a bucket that is too small for its rate, problems in a cluster, and limiters that look
    /// shared but have separate counters. The message has the cause.
    RATELIMIT_WARNING_STORE = 2,
}

/// A warning callback: receives a ratelimit_warning and its English message. `message` is NUL-terminated and valid
/// until the callback returns. `context` is config.warning_context.
///
/// It runs on the thread of the call that causes the warning, or on a library thread for an asynchronous call or a
/// background warning. No lock is held. It may use the limiter, but must not wait for its permits or free it. It must
/// return normally: no exception, longjmp or thread exit.
pub type ratelimit_warning_fn =
    Option<unsafe extern "C" fn(context: *mut c_void, warning: i32, message: *const c_char)>;

/// Sets the process-wide warning callback. It receives the warnings of clusters and connections, which belong to no
/// limiter, and RATELIMIT_WARNING_STORE from limiters without config.warning. By default they go to stderr. On Unix they
/// are dropped if that is a full or broken pipe.
///
/// - `warning`: the callback, or NULL to silence these warnings. It must stay valid until the process exits.
/// - `context`: is passed to the callback, and must stay valid for as long.
///
/// Always returns RATELIMIT_OK.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_on_warning(warning: ratelimit_warning_fn, context: *mut c_void) -> ratelimit_status {
    *PROCESS_CALLBACK.write().unwrap_or_else(PoisonError::into_inner) = Some(WarningCallback::new(warning, context));
    silence_exit();
    ratelimit_status::RATELIMIT_OK
}

/// Lets a warning callback log an outage once per store instead of once per limiter, as the default output to stderr
/// does. Call it once for each warning.
///
/// - `message`: the NUL-terminated message that the callback has received.
///
/// Returns NULL if the line of another limiter stands for this warning, or `message` is NULL. Otherwise log the
/// message, followed by the returned string, which is static and can be empty.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_throttle_warning(message: *const c_char) -> *const c_char {
    if message.is_null() {
        return core::ptr::null();
    }
    // SAFETY: the header requires a NUL-terminated string.
    let message = unsafe { CStr::from_ptr(message) };
    admit_to_log(&message.to_string_lossy()).map_or(core::ptr::null(), CStr::as_ptr)
}

/// What `ratelimit_on_warning` has set.
static PROCESS_CALLBACK: RwLock<Option<WarningCallback>> = RwLock::new(None);

const FORKED: &CStr = c"the process has forked since the limiter was created: parent and child have separate counters";

/// How many forks there were between the process that loaded the library and this one.
static FORKS: AtomicU64 = AtomicU64::new(0);

/// The caller's warning function, if there is one, and its argument.
#[derive(Clone, Copy)]
pub(crate) struct WarningCallback {
    warn: ratelimit_warning_fn,
    context: *mut c_void,
}

// SAFETY: the header says that any thread may call the function with its context.
unsafe impl Send for WarningCallback {}
// SAFETY: the header says that several threads may do so at once.
unsafe impl Sync for WarningCallback {}

impl WarningCallback {
    pub(crate) const NONE: WarningCallback = WarningCallback { warn: None, context: core::ptr::null_mut() };

    pub(crate) fn new(warn: ratelimit_warning_fn, context: *mut c_void) -> WarningCallback {
        WarningCallback { warn, context }
    }

    /// Delivers a store warning to this callback, or else to the process-wide one, or else to stderr.
    pub(crate) fn report(self, text: &str) {
        let callback = self.warn.map(|_| self).or(*PROCESS_CALLBACK.read().unwrap_or_else(PoisonError::into_inner));
        let message = CString::new(text.replace('\0', " ")).unwrap_or_default();
        match callback {
            Some(callback) => callback.warn(ratelimit_warning::RATELIMIT_WARNING_STORE, &message),
            None => {
                if let Some(line) = log_line(text) {
                    uncancellable(|| stderr::write_or_drop(format!("ratelimit: {line}\n").as_bytes()));
                }
            }
        }
    }

    /// Delivers the warning of a limiter without a store. Outside a collecting step, that is a call on the caller's
    /// thread, which holds no lock.
    pub(crate) fn report_or_defer(self, text: &str) {
        if !try_defer(text) {
            self.report(text);
        }
    }

    fn warn(self, warning: ratelimit_warning, message: &CStr) {
        if let Some(warn) = self.warn {
            // SAFETY: the header requires a function that takes this context for as long as the limiter lives.
            uncancellable(|| unsafe { warn(self.context, warning as i32, message.as_ptr()) });
        }
    }
}

/// Warns of forks.
pub(crate) struct ForkWarner {
    callback: WarningCallback,
    /// The value of [`FORKS`] when the limiter was made or gave its last warning.
    forks: AtomicU64,
}

impl ForkWarner {
    pub(crate) fn new(callback: WarningCallback) -> ForkWarner {
        if callback.warn.is_some() {
            fork::count();
        }
        ForkWarner { callback, forks: AtomicU64::new(FORKS.load(Ordering::Relaxed)) }
    }

    /// Returns whether no warning is due.
    #[inline]
    pub(crate) fn is_quiet(&self) -> bool {
        self.forks.load(Ordering::Relaxed) == FORKS.load(Ordering::Relaxed)
    }

    /// Warns if a warning is due.
    #[inline]
    pub(crate) fn warn_if_due(&self) {
        if !self.is_quiet() {
            self.warn();
        }
    }

    #[cold]
    fn warn(&self) {
        let forks = FORKS.load(Ordering::Relaxed);
        // If several threads get here, only one warns.
        if self.forks.swap(forks, Ordering::Relaxed) == forks {
            return;
        }
        self.callback.warn(ratelimit_warning::RATELIMIT_WARNING_FORKED, FORKED);
    }
}

thread_local! {
    /// The warnings of the current call, if this thread is in one. It has no destructor, so it stays valid for calls
    /// from the thread's other destructors.
    static DEFERRED: Cell<ManuallyDrop<Option<Vec<String>>>> = const { Cell::new(ManuallyDrop::new(None)) };
}

#[inline]
fn replace_deferred(new: Option<Vec<String>>) -> Option<Vec<String>> {
    ManuallyDrop::into_inner(DEFERRED.replace(ManuallyDrop::new(new)))
}

/// Queues a store warning. It must not run the caller's code, because this thread may hold a lock or be an I/O thread.
pub(crate) fn defer_warning(text: &str) {
    if !try_defer(text) {
        let text = text.to_owned();
        WARNINGS.send(move || WarningCallback::NONE.report(&text));
    }
}

/// Adds a warning to those of the current step. Returns false if this thread is in none.
fn try_defer(text: &str) -> bool {
    let Some(mut deferred) = replace_deferred(None) else { return false };
    deferred.push(text.to_owned());
    replace_deferred(Some(deferred));
    true
}

/// Runs a step of a call, and returns its warnings too.
#[inline]
pub(crate) fn collected<T>(step: impl FnOnce() -> T) -> (T, Vec<String>) {
    let outer = replace_deferred(Some(Vec::new()));
    (step(), replace_deferred(outer).unwrap_or_default())
}

/// Runs a step of a call, and then delivers its warnings.
#[inline]
pub(crate) fn reported<T>(callback: WarningCallback, step: impl FnOnce() -> T) -> T {
    let (result, warnings) = collected(step);
    warnings.iter().for_each(|text| callback.report(text));
    result
}

/// Installs a `log` logger that captures the stores' warnings.
pub(crate) fn receive_log() {
    if log::set_logger(&Logger).is_ok() {
        log::set_max_level(log::LevelFilter::Warn);
    }
}

struct Logger;

impl log::Log for Logger {
    fn enabled(&self, metadata: &log::Metadata<'_>) -> bool {
        metadata.target().starts_with("ratelimit")
    }

    fn log(&self, record: &log::Record<'_>) {
        if self.enabled(record.metadata()) {
            defer_warning(&record.args().to_string());
        }
    }

    fn flush(&self) {}
}

#[cfg(unix)]
mod fork {
    use super::{FORKS, Ordering};
    use std::sync::Once;

    /// Starts to count forks.
    pub(super) fn count() {
        static ONCE: Once = Once::new();
        extern "C" fn in_child() {
            FORKS.fetch_add(1, Ordering::Relaxed);
        }
        ONCE.call_once(|| {
            // SAFETY: the handler only adds to a number, which a child of any process may do.
            let failed = unsafe { libc::pthread_atfork(None, None, Some(in_child)) };
            assert!(failed == 0, "no memory for a fork handler");
        });
    }
}

#[cfg(not(unix))]
mod fork {
    /// Does nothing: on this system a process cannot fork.
    pub(super) fn count() {}
}
