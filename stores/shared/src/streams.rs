//! Keeps this library's file descriptors off the numbers of the standard streams.
//!
//! A program that has closed those streams may still print to them, or `dup2` its log onto them. Moving a descriptor
//! after its creation would be too late for another thread's `write`, and tokio's own cannot be moved.

use std::future::poll_fn;
use std::pin::pin;

/// Runs a function that creates file descriptors, so that none of them gets the number 0, 1 or 2.
#[doc(hidden)]
pub fn above_standard_streams<T>(create: impl FnOnce() -> T) -> T {
    #[cfg(unix)]
    let _reserved = placeholders::Reserved::if_needed();
    create()
}

/// As [`above_standard_streams`], for a future. The numbers are reserved only while it is polled.
#[doc(hidden)]
pub async fn above_standard_streams_async<F: Future>(create: F) -> F::Output {
    let mut create = pin!(create);
    poll_fn(|context| above_standard_streams(|| create.as_mut().poll(context))).await
}

#[cfg(unix)]
mod placeholders {
    use crate::process::PerProcess;
    use crate::threads::has_standard_streams;
    use std::fs::File;
    use std::os::fd::AsRawFd;
    use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::sync::{Arc, Mutex, PoisonError};
    use std::{iter, mem};

    /// Reading and writing then fail with `EBADF`, as on a closed descriptor. Without `O_PATH`, reading gives `EISDIR`.
    #[cfg(target_os = "linux")]
    const FLAGS: i32 = libc::O_PATH;
    #[cfg(not(target_os = "linux"))]
    const FLAGS: i32 = 0;

    /// All threads share the placeholders, or one could free a number just before another creates its descriptor.
    static HELD: PerProcess<Mutex<Held>> = PerProcess::new();
    /// Whether a stream was ever found closed. From then on, an open one may be a placeholder.
    static WAS_CLOSED: AtomicBool = AtomicBool::new(false);

    #[derive(Default)]
    struct Held {
        users: usize,
        placeholders: Vec<Placeholder>,
    }

    /// Occupies the free numbers from 0 to 2 until it is dropped.
    pub(super) struct Reserved(Arc<Mutex<Held>>);

    impl Reserved {
        /// Returns `None` in a program that keeps its streams open, which so needs no lock and no allocation.
        pub(super) fn if_needed() -> Option<Reserved> {
            if has_standard_streams() && !WAS_CLOSED.load(Ordering::SeqCst) {
                return None;
            }
            WAS_CLOSED.store(true, Ordering::SeqCst);
            let shared = HELD.get(Mutex::default);
            let mut held = shared.lock().unwrap_or_else(PoisonError::into_inner);
            held.users += 1;
            held.placeholders.extend(iter::from_fn(Placeholder::open));
            drop(held);
            Some(Reserved(shared))
        }
    }

    impl Drop for Reserved {
        fn drop(&mut self) {
            let mut held = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            held.users -= 1;
            if held.users == 0 {
                held.placeholders.drain(..).for_each(Placeholder::close);
            }
        }
    }

    struct Placeholder {
        file: File,
        /// The device and the inode of the root directory.
        id: Option<(u64, u64)>,
    }

    impl Placeholder {
        /// Takes the lowest free number, if it is that of a standard stream.
        fn open() -> Option<Placeholder> {
            let file = File::options().read(true).custom_flags(FLAGS).open("/").ok()?;
            (file.as_raw_fd() <= 2).then(|| Placeholder { id: id(std::fs::metadata("/")), file })
        }

        fn close(self) {
            if id(self.file.metadata()) != self.id {
                // The program has put its own file there in the meantime.
                mem::forget(self.file);
            }
        }
    }

    fn id(metadata: std::io::Result<std::fs::Metadata>) -> Option<(u64, u64)> {
        metadata.ok().map(|metadata| (metadata.dev(), metadata.ino()))
    }
}
