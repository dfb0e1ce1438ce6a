//! Keeps a daemon thread from aborting the process at interpreter exit.
//!
//! Before 3.14, CPython ends such a thread with `pthread_exit` when it next asks for the GIL. glibc then unwinds its
//! stack, and aborts on reaching a Rust frame. So the thread is parked instead, as later versions do themselves. Other
//! C libraries do not unwind.

use pyo3::Python;
use std::sync::atomic::{AtomicBool, Ordering};

static IS_NEEDED: AtomicBool = AtomicBool::new(false);

/// Turns the protection on if this version of Python needs it.
pub(crate) fn init(py: Python<'_>) {
    IS_NEEDED.store(py.version_info() < (3, 14), Ordering::Relaxed);
}

/// Protects the current thread for the rest of its life, whenever it is inside a call of this module.
///
/// Call it before anything that can run Python code: a method of an argument, an iterator, logging, a destructor, or an
/// allocation that starts the garbage collector, as that of any `#[pyclass]` can.
#[inline]
pub(crate) fn protect_thread() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // Fails only while the thread is ending.
    let _ = glibc::HANDLER.try_with(|_| ());
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[allow(unsafe_code, reason = "only a cleanup handler of glibc runs before the stack is unwound")]
mod glibc {
    use super::{IS_NEEDED, Ordering};
    use std::ffi::{c_int, c_void};
    use std::time::Duration;
    use std::{mem, ptr, thread};

    /// Room for a `struct _pthread_cleanup_buffer`: three pointers and an `int`.
    type Buffer = [usize; 4];

    unsafe extern "C" {
        fn _pthread_cleanup_push(buffer: *mut Buffer, routine: extern "C" fn(*mut c_void), argument: *mut c_void);
        fn _pthread_cleanup_pop(buffer: *mut Buffer, execute: c_int);
    }

    thread_local! {
        pub(super) static HANDLER: Option<Handler> = IS_NEEDED.load(Ordering::Relaxed).then(Handler::push);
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
        if unsafe { pyo3::ffi::Py_IsInitialized() } == 0 && is_inside_call() {
            loop {
                thread::sleep(Duration::MAX);
            }
        }
    }

    /// Returns whether unwinding would reach a frame of this module. Other threads must end, because C code may join
    /// them. The stack is searched, because a flag would miss the code that pyo3 runs around each function.
    fn is_inside_call() -> bool {
        let own = library_of(park_if_finalizing as *const c_void);
        // The innermost frames are those of the handler.
        return_addresses().into_iter().map(|at| library_of(at) == own).skip_while(|is_own| *is_own).any(|is_own| is_own)
    }

    fn return_addresses() -> Vec<*mut c_void> {
        let mut capacity: c_int = 64;
        loop {
            let mut addresses = vec![ptr::null_mut(); capacity.unsigned_abs() as usize];
            // SAFETY: the function writes at most `capacity` addresses.
            let count = unsafe { libc::backtrace(addresses.as_mut_ptr(), capacity) };
            if count < capacity {
                addresses.truncate(count.unsigned_abs() as usize);
                return addresses;
            }
            capacity *= 2;
        }
    }

    /// Returns where the shared library that contains an address is loaded, or null.
    fn library_of(address: *const c_void) -> *mut c_void {
        // SAFETY: the structure holds only pointers, which may be null. The function does not read from `address`.
        unsafe {
            let mut info: libc::Dl_info = mem::zeroed();
            libc::dladdr(address, &raw mut info);
            info.dli_fbase
        }
    }
}
