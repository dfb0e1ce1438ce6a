//! The threads that run the caller's callbacks. They do nothing else, so a callback can block or call the library.

use crate::sync::lock;
use ratelimit_any::{PerProcess, spawn_thread};
use std::cell::OnceCell;
use std::io;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, Sender, channel};

/// Runs the completion callbacks of asynchronous calls.
pub(crate) static COMPLETIONS: CallbackThread = CallbackThread { name: "ratelimit-done", sender: PerProcess::new() };
/// Runs warning callbacks. It is a separate thread so that a slow logger cannot delay completions.
pub(crate) static WARNINGS: CallbackThread = CallbackThread { name: "ratelimit-warn", sender: PerProcess::new() };

type Callback = Box<dyn FnOnce() + Send>;

thread_local! {
    /// This thread's queue, if it is a callback thread.
    static QUEUE: OnceCell<Receiver<Callback>> = const { OnceCell::new() };
}

/// A thread that runs callbacks in FIFO order. It starts on first use in each process.
pub(crate) struct CallbackThread {
    name: &'static str,
    sender: PerProcess<Mutex<Option<Sender<Callback>>>>,
}

impl CallbackThread {
    /// Queues a callback. It is dropped if the thread cannot start, which a successful `start` rules out.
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
        spawn_thread(self.name, run)?;
        Ok(started.insert(sender).clone())
    }
}

/// Drains this thread's queue. A callback that must wait for later callbacks calls this to avoid a deadlock.
pub(crate) fn run_pending() {
    let _ =
        QUEUE.try_with(|queue| queue.get().into_iter().flat_map(Receiver::try_iter).for_each(|callback| callback()));
}
