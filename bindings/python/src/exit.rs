//! Keeps a daemon thread from aborting the process at interpreter exit.
//!
//! Older CPythons end such a thread with `pthread_exit` when it next asks for the GIL. glibc then unwinds its stack, and
//! aborts on reaching a Rust frame. So the thread is parked instead, as CPython 3.14 does itself. Other C libraries do
//! not unwind.

/// Protects the current thread for the rest of its life.
///
/// Call it before anything that can run Python code: a method of an argument, an iterator, logging, a destructor, or an
/// allocation that starts the garbage collector.
#[inline]
pub(crate) fn protect_thread() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // Fails only while the thread is ending.
    let _ = glibc::HANDLER.try_with(|_| ());
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[allow(unsafe_code, reason = "only a cleanup handler of glibc runs before the stack is unwound")]
mod glibc {
    use std::ffi::{c_int, c_void};
    use std::time::Duration;
    use std::{ptr, thread};

    /// Room for a `struct _pthread_cleanup_buffer`: three pointers and an `int`.
    type Buffer = [usize; 4];

    unsafe extern "C" {
        fn _pthread_cleanup_push(buffer: *mut Buffer, routine: extern "C" fn(*mut c_void), argument: *mut c_void);
        fn _pthread_cleanup_pop(buffer: *mut Buffer, execute: c_int);
    }

    thread_local! {
        pub(super) static HANDLER: Handler = Handler::push();
    }

    /// A registered cleanup handler. glibc runs one once unwinding has passed its buffer, which for a buffer on the heap
    /// is before the first frame.
    ///
    /// It stays registered between calls, because greenlets interleave calls and the list must be popped in LIFO order.
    /// A `longjmp` in the thread unlinks it without running it, which is sound but ends the protection.
    pub(super) struct Handler(*mut Buffer);

    impl Handler {
        fn push() -> Handler {
            let buffer = Box::into_raw(Box::default());
            // SAFETY: the buffer has the size and alignment that glibc expects, and lives until it is popped.
            unsafe { _pthread_cleanup_push(buffer, park_if_finalizing, ptr::null_mut()) };
            Handler(buffer)
        }
    }

    impl Drop for Handler {
        fn drop(&mut self) {
            // SAFETY: this thread pushed the buffer, which came from a `Box`. Popping only restores the list's old head.
            unsafe {
                _pthread_cleanup_pop(self.0, 0);
                drop(Box::from_raw(self.0));
            }
        }
    }

    extern "C" fn park_if_finalizing(_: *mut c_void) {
        // SAFETY: any thread may call this at any time.
        if unsafe { pyo3::ffi::Py_IsInitialized() } == 0 {
            loop {
                thread::sleep(Duration::MAX);
            }
        }
    }
}
