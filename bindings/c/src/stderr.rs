//! Writes warnings to stderr. On Unix, a full or broken pipe neither blocks the caller nor raises SIGPIPE.

#[cfg(unix)]
pub(crate) use unix::write_or_drop;

#[cfg(not(unix))]
pub(crate) fn write_or_drop(bytes: &[u8]) {
    use std::io::Write;
    let _ = std::io::stderr().write_all(bytes);
}

#[cfg(unix)]
mod unix {
    use libc::{PIPE_BUF, POLLERR, POLLHUP, POLLOUT, STDERR_FILENO, pollfd};

    /// Writes what stderr can take now. It cannot be made non-blocking, because other processes share that flag.
    pub(crate) fn write_or_drop(mut bytes: &[u8]) {
        while !bytes.is_empty() && has_room() {
            // A pipe that has room takes this much without blocking.
            let length = bytes.len().min(PIPE_BUF);
            // SAFETY: the function reads at most `length` bytes.
            let written = without_sigpipe(|| unsafe { libc::write(STDERR_FILENO, bytes.as_ptr().cast(), length) });
            let Ok(written @ 1..) = usize::try_from(written) else { return };
            bytes = &bytes[written..];
        }
    }

    fn has_room() -> bool {
        let mut stderr = pollfd { fd: STDERR_FILENO, events: POLLOUT, revents: 0 };
        // SAFETY: the function writes only to this one entry.
        let ready = unsafe { libc::poll(&raw mut stderr, 1, 0) };
        // POLLNVAL passes: macOS reports it for devices, and a write to a closed descriptor is harmless.
        ready == 1 && stderr.revents & (POLLERR | POLLHUP) == 0
    }

    /// Discards the SIGPIPE of a write. The reader can leave after `poll`, which also misses a half-closed socket.
    #[cfg(target_os = "linux")]
    fn without_sigpipe(write: impl FnOnce() -> isize) -> isize {
        use core::{mem::zeroed, ptr::null_mut};
        // SAFETY: sets and times hold only integers, and the functions write only to these sets.
        unsafe {
            let (mut sigpipe, mut previous, mut pending) = (zeroed(), zeroed(), zeroed());
            libc::sigemptyset(&raw mut sigpipe);
            libc::sigaddset(&raw mut sigpipe, libc::SIGPIPE);
            libc::pthread_sigmask(libc::SIG_BLOCK, &raw const sigpipe, &raw mut previous);
            libc::sigpending(&raw mut pending);
            let written = write();
            // One that was pending before is the program's.
            if written < 0 && libc::sigismember(&raw const pending, libc::SIGPIPE) == 0 {
                libc::sigtimedwait(&raw const sigpipe, null_mut(), &zeroed());
            }
            libc::pthread_sigmask(libc::SIG_SETMASK, &raw const previous, null_mut());
            written
        }
    }

    /// Relies on `poll` alone: macOS sends SIGPIPE to the whole process, so a thread's mask does not stop it.
    #[cfg(not(target_os = "linux"))]
    fn without_sigpipe(write: impl FnOnce() -> isize) -> isize {
        write()
    }
}
