//! The threads that run the caller's functions. They do nothing else, so a function can block or call the library.

use crate::started::lock;
use ratelimit_any::PerProcess;
use std::cell::OnceCell;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::{io, thread};

/// Passes on the answers of started waits.
pub(crate) static COMPLETIONS: CallbackThread = CallbackThread { name: "ratelimit-done", sender: PerProcess::new() };
/// Passes on warnings. A slow log must not delay answers.
pub(crate) static WARNINGS: CallbackThread = CallbackThread { name: "ratelimit-warn", sender: PerProcess::new() };

type Callback = Box<dyn FnOnce() + Send>;

thread_local! {
    /// What this thread has to run, if it is one of these.
    static QUEUE: OnceCell<Receiver<Callback>> = const { OnceCell::new() };
}

/// A thread that runs functions in order. It starts at its first use in each process.
pub(crate) struct CallbackThread {
    name: &'static str,
    sender: PerProcess<Mutex<Option<Sender<Callback>>>>,
}

impl CallbackThread {
    /// Queues a function. It is dropped if the thread cannot start, which a successful `start` rules out.
    pub(crate) fn send(&self, callback: impl FnOnce() + Send + 'static) {
        if let Ok(sender) = self.start() {
            let _ = sender.send(Box::new(callback));
        }
    }

    /// Starts the thread unless it is running, and returns its queue.
    pub(crate) fn start(&self) -> io::Result<Sender<Callback>> {
        let started = self.sender.get(Mutex::default);
        let mut started = lock(&started);
        if let Some(sender) = &*started {
            return Ok(sender.clone());
        }
        let (sender, receiver) = channel();
        let run = || QUEUE.with(|queue| queue.get_or_init(|| receiver).iter().for_each(|callback| callback()));
        thread::Builder::new().name(self.name.into()).spawn(run)?;
        Ok(started.insert(sender).clone())
    }
}

/// Runs the functions that wait for this thread. A function calls it if it cannot return before later ones have run.
pub(crate) fn run_pending() {
    let _ =
        QUEUE.try_with(|queue| queue.get().into_iter().flat_map(Receiver::try_iter).for_each(|callback| callback()));
}
