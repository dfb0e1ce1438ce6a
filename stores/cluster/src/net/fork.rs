//! Keeps the child of a fork from inheriting the cluster's sockets.
//!
//! A child that kept them would hold its parent's port and connections open. Peers would then mistake an exited parent
//! for a paused one, and no process could listen at its address.

use std::sync::atomic::{AtomicI32, Ordering};

const FREE: i32 = -1;

/// The file descriptors. They are atomics, because a lock could be held during a fork. A cluster has fewer than 100
/// sockets.
#[cfg(unix)]
static SOCKETS: [AtomicI32; 1_024] = [const { AtomicI32::new(FREE) }; 1_024];

/// While this exists, no child gets the socket. It has to be dropped before the socket is.
#[derive(Debug)]
pub(crate) struct NotInherited(Option<&'static AtomicI32>);

impl NotInherited {
    #[cfg(unix)]
    #[allow(unsafe_code, reason = "the standard library does not report a fork")]
    pub(crate) fn new(socket: &impl std::os::fd::AsRawFd) -> NotInherited {
        static IS_WATCHING: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(false);
        if !IS_WATCHING.swap(true, Ordering::SeqCst) {
            // SAFETY: the handler uses only atomics and system calls that are allowed after a fork.
            unsafe { libc::pthread_atfork(None, None, Some(in_child)) };
        }
        let take = |place: &&AtomicI32| {
            place.compare_exchange(FREE, socket.as_raw_fd(), Ordering::SeqCst, Ordering::SeqCst).is_ok()
        };
        NotInherited(SOCKETS.iter().find(take))
    }

    #[cfg(not(unix))]
    pub(crate) fn new<S>(_socket: &S) -> NotInherited {
        NotInherited(None)
    }
}

impl Drop for NotInherited {
    fn drop(&mut self) {
        if let Some(place) = self.0 {
            place.store(FREE, Ordering::SeqCst);
        }
    }
}

#[cfg(unix)]
#[allow(unsafe_code, reason = "the standard library cannot replace a descriptor")]
extern "C" fn in_child() {
    for socket in SOCKETS.iter().map(|place| place.swap(FREE, Ordering::SeqCst)).filter(|socket| *socket != FREE) {
        // SAFETY: the descriptor is a socket of this crate. It is replaced and not closed, so its owner can still close it.
        unsafe {
            let nothing = libc::open(c"/dev/null".as_ptr(), libc::O_RDONLY);
            if nothing >= 0 {
                libc::dup2(nothing, socket);
                libc::fcntl(socket, libc::F_SETFD, libc::FD_CLOEXEC);
                libc::close(nothing);
            }
        }
    }
}
