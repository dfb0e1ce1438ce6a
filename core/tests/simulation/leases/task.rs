//! Calls that run only when they have asked to, so that a lost wake-up shows.

use ratelimit_core::driver::{Call, Step, Task};
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Poll, Wake, Waker};

#[derive(Default)]
struct Flag(AtomicBool);

impl Wake for Flag {
    fn wake(self: Arc<Flag>) {
        self.0.store(true, Relaxed);
    }
}

/// A call that is polled only after a wake-up or its timer.
pub(super) struct Driven<T> {
    call: Call<T>,
    is_woken: Arc<Flag>,
    timer_ms: u64,
}

impl<T: 'static> Driven<T> {
    pub(super) fn new(call: Call<T>) -> Driven<T> {
        Driven { call, is_woken: Arc::default(), timer_ms: 0 }
    }

    pub(super) fn is_due(&self, now_ms: u64) -> bool {
        self.is_woken.0.load(Relaxed) || now_ms >= self.timer_ms
    }

    pub(super) fn run(&mut self, now_ms: u64) -> Option<T> {
        if !self.is_due(now_ms) {
            return None;
        }
        self.is_woken.0.store(false, Relaxed);
        match self.call.poll(&Arc::clone(&self.is_woken).into()) {
            Step::Done(result) => return Some(result),
            Step::Sleep(wait_ms) => self.timer_ms = wait_ms.map_or(u64::MAX, |wait_ms| now_ms + wait_ms),
        }
        None
    }
}

/// The sending end of a one-shot channel.
pub(crate) struct Sender<T>(Arc<Mutex<(Option<T>, Waker)>>);

impl<T> Sender<T> {
    pub(crate) fn send(self, value: T) {
        let mut slot = self.0.lock().unwrap();
        slot.0 = Some(value);
        slot.1.wake_by_ref();
    }

    pub(crate) fn has_receiver(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }
}

pub(crate) fn channel<T: Send + 'static>() -> (Sender<T>, Task<T>) {
    let slot = Arc::new(Mutex::new((None, Waker::noop().clone())));
    let sender = Sender(Arc::clone(&slot));
    let receiver = poll_fn(move |context| {
        let mut slot = slot.lock().unwrap();
        slot.1.clone_from(context.waker());
        slot.0.take().map_or(Poll::Pending, Poll::Ready)
    });
    (sender, Box::pin(receiver))
}
