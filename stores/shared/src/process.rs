//! The life of the process: values that are recreated after a fork, and work at its exit.

use arc_swap::ArcSwapOption;
use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

/// A value that is created on first use, and again after a fork, because threads and connections do not survive one.
#[doc(hidden)]
#[derive(Debug)]
pub struct PerProcess<T> {
    current: ArcSwapOption<(u32, Arc<T>)>,
}

impl<T> PerProcess<T> {
    #[must_use]
    #[allow(clippy::new_without_default, reason = "it is for static variables")]
    pub const fn new() -> PerProcess<T> {
        PerProcess { current: ArcSwapOption::const_empty() }
    }

    /// Returns the value if this process has created it.
    pub fn existing(&self) -> Option<Arc<T>> {
        match &*self.current.load() {
            Some(current) if current.0 == process_id() => Some(Arc::clone(&current.1)),
            _ => None,
        }
    }

    pub fn get(&self, create: impl FnOnce() -> T) -> Arc<T> {
        let process = process_id();
        let current = self.current.load();
        if let Some(current) = current.as_ref().filter(|current| current.0 == process) {
            return Arc::clone(&current.1);
        }
        let current = arc_swap::Guard::into_inner(current);
        let new = Arc::new((process, Arc::new(create())));
        let previous = arc_swap::Guard::into_inner(self.current.compare_and_swap(&current, Some(Arc::clone(&new))));
        match previous.filter(|previous| previous.0 == process) {
            // Another thread won the race.
            Some(previous) => Arc::clone(&previous.1),
            None => {
                // Leak the parent's value: dropping it would wait for threads that do not exist in the child.
                mem::forget(current);
                Arc::clone(&new.1)
            }
        }
    }
}

impl<T> Drop for PerProcess<T> {
    fn drop(&mut self) {
        // As in `get`, the value of the parent process is not dropped.
        mem::forget(self.current.swap(None).filter(|current| current.0 != process_id()));
    }
}

/// The cached process ID, or 0 before it is read.
static PROCESS: AtomicU32 = AtomicU32::new(0);

/// Returns the process ID. It is cached, because the system call takes as long as a check in the file store.
#[doc(hidden)]
#[inline]
pub fn process_id() -> u32 {
    match PROCESS.load(Ordering::Relaxed) {
        0 => read_process_id(),
        process => process,
    }
}

#[cold]
fn read_process_id() -> u32 {
    #[cfg(unix)]
    #[allow(unsafe_code, reason = "the standard library does not report a fork")]
    {
        extern "C" fn in_child() {
            PROCESS.store(std::process::id(), Ordering::Relaxed);
        }
        // SAFETY: the handler only calls getpid and writes an atomic, which is allowed after a fork.
        unsafe { libc::pthread_atfork(None, None, Some(in_child)) };
    }
    let process = std::process::id();
    PROCESS.store(process, Ordering::Relaxed);
    process
}

/// Runs a function at a normal exit, while the background threads still run. On Windows it does nothing, because a DLL's
/// handlers run after those threads have been killed.
#[doc(hidden)]
#[cfg_attr(not(unix), allow(unused_variables, reason = "nothing is registered"))]
pub fn at_exit(run: extern "C" fn()) {
    #[cfg(unix)]
    #[allow(unsafe_code, reason = "the standard library has no exit handlers")]
    // SAFETY: the handler is a safe function, and the C library calls it before it unloads this code.
    unsafe {
        libc::atexit(run);
    }
}

/// Returns whether this process was forked and has not called `exec` since. Apple's frameworks can crash in such a
/// process. The kernel is asked, because the fork may have happened before this library was loaded.
#[cfg(target_os = "macos")]
#[doc(hidden)]
#[must_use]
#[allow(unsafe_code, reason = "the standard library does not report a fork")]
pub fn is_forked() -> bool {
    /// From `sys/proc_info.h`.
    const PROC_FLAG_EXEC: u32 = 0x4000;
    let bytes = libc::c_int::try_from(size_of::<libc::proc_bsdinfo>()).unwrap_or(0);
    // SAFETY: the structure holds only integers, and the function writes at most `bytes` to it.
    let info = unsafe {
        let mut info: libc::proc_bsdinfo = mem::zeroed();
        libc::proc_pidinfo(libc::getpid(), libc::PROC_PIDTBSDINFO, 0, (&raw mut info).cast(), bytes);
        info
    };
    // If the call has failed, the flags are still 0, which gives the cautious answer.
    info.pbi_flags & PROC_FLAG_EXEC == 0
}

#[cfg(test)]
mod tests {
    use super::PerProcess;
    use std::sync::Arc;

    #[test]
    fn a_process_makes_one_value() {
        let value = PerProcess::new();
        let first = value.get(|| 7);
        assert!(Arc::ptr_eq(&first, &value.get(|| 8)));
        // As if the first value came from the parent process.
        value.current.store(Some(Arc::new((0, Arc::new(9)))));
        assert_eq!((*value.get(|| 10), *value.get(|| 11)), (10, 10));
    }
}
