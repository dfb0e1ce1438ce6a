//! Background runtime threads, for programs that have no tokio runtime of their own.

use crate::blocking::block_on;
use crate::process::PerProcess;
use crate::streams::above_standard_streams;
use crate::threads::spawn_thread;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use std::{future, io};
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

static RUNTIME: RuntimeThread = RuntimeThread::new("ratelimit", Builder::enable_all);

/// Returns the runtime that does the I/O of all stores in this process.
///
/// # Errors
/// If it cannot start for lack of a thread or of file descriptors. The next call tries again.
#[doc(hidden)]
pub fn runtime() -> io::Result<Handle> {
    RUNTIME.handle()
}

/// Returns whether the current runtime is that of [`runtime`], without starting it.
pub(crate) fn is_own_runtime() -> bool {
    let started = RUNTIME.started.get(Mutex::default);
    let own = started.lock().unwrap_or_else(PoisonError::into_inner).as_ref().map(Handle::id);
    Handle::try_current().is_ok_and(|current| Some(current.id()) == own)
}

/// A tokio runtime on one thread of its own. It starts at its first use, and again after a fork.
///
/// The builder of tokio's multi-threaded runtime is not used, because it panics if a worker cannot start.
#[doc(hidden)]
#[derive(Debug)]
pub struct RuntimeThread {
    name: &'static str,
    configure: fn(&mut Builder) -> &mut Builder,
    started: PerProcess<Mutex<Option<Handle>>>,
}

impl RuntimeThread {
    /// The runtime needs file descriptors only if `configure` enables I/O.
    pub const fn new(name: &'static str, configure: fn(&mut Builder) -> &mut Builder) -> RuntimeThread {
        RuntimeThread { name, configure, started: PerProcess::new() }
    }

    /// Returns the runtime.
    ///
    /// # Errors
    /// If it cannot start. The next call tries again.
    pub fn handle(&self) -> io::Result<Handle> {
        let started = self.started.get(Mutex::default);
        let mut started = started.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(handle) = &*started {
            return Ok(handle.clone());
        }
        let explain = |error| io::Error::other(format!("cannot start a background thread: {error}"));
        Ok(started.insert(self.start().map_err(explain)?).clone())
    }

    fn start(&self) -> io::Result<Handle> {
        let (name, configure, (sender, receiver)) = (self.name, self.configure, oneshot::channel());
        // The new thread builds the runtime: an async caller could not drop it, and tokio's signal driver can panic.
        let build = move || configure(Builder::new_current_thread().thread_name(name)).build();
        let run = move || match above_standard_streams(build) {
            Ok(runtime) => {
                let _ = sender.send(Ok(runtime.handle().clone()));
                runtime.block_on(future::pending::<()>());
            }
            Err(error) => _ = sender.send(Err(error)),
        };
        spawn_thread(name, run)?;
        let started = block_on(receiver, Duration::MAX).and_then(Result::ok);
        started.ok_or_else(|| io::Error::other("tokio could not create its runtime"))?
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    #[test]
    fn async_code_of_several_threads_can_start_it_at_once() {
        let all_there = Barrier::new(16);
        let start = || {
            let own = super::Builder::new_current_thread().build().expect("it needs no thread");
            all_there.wait();
            own.block_on(async { super::runtime() }).expect("it starts");
        };
        std::thread::scope(|scope| (0..16).for_each(|_| drop(scope.spawn(start))));
    }
}
