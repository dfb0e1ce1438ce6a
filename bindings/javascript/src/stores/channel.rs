//! Carries requests from a store to its JavaScript callback, and replies back. It all runs on the JavaScript thread.

use super::recent::Recent;
use crate::number::decimal;
use crate::{Mutex, clock};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::sync::{Arc, Weak};
use alloc::task::Wake;
use alloc::vec::Vec;
use core::pin::Pin;
use core::sync::atomic::{AtomicBool, Ordering::Relaxed};
use core::task::{Context, Poll, Waker};
use ratelimit_core::driver::{Executor, SwapQueue, Task};
use ratelimit_redis_script::Client;

type SendResult = Result<String, String>;
type Woken = Mutex<VecDeque<u64>>;

/// The requests of all callback stores, and the background tasks that await replies without a caller.
#[derive(Default)]
pub(super) struct Exchange {
    unsent: Mutex<VecDeque<Vec<String>>>,
    open: Mutex<Recent<(Option<SendResult>, Option<Waker>)>>,
    /// Each task with its expiry time. A task is taken out while it is polled.
    tasks: Mutex<Recent<(u64, Option<Task<()>>)>>,
    woken: Arc<Woken>,
    /// The queue of each swap store, by its callback. The store's limiters own it.
    swap_queues: Mutex<Vec<(u64, Weak<SwapQueue>)>>,
    pub(super) loses_late_replies: AtomicBool,
}

impl Exchange {
    pub(super) fn has_work(&self) -> bool {
        !(self.unsent.lock().is_empty() && self.woken.lock().is_empty())
    }

    /// Polls the woken tasks, and returns the next request.
    pub(super) fn next_request(&self) -> Vec<String> {
        let next_woken = || self.woken.lock().pop_front();
        while let Some(task) = next_woken() {
            self.run(task);
        }
        self.unsent.lock().pop_front().unwrap_or_default()
    }

    pub(super) fn reply(&self, request: u64, reply: SendResult) {
        if let Some((to, waker)) = self.open.lock().get(request) {
            *to = Some(reply);
            waker.take().into_iter().for_each(Waker::wake);
        }
    }

    fn run(&self, number: u64) -> Option<()> {
        let mut task = self.tasks.lock().get(number)?.1.take()?;
        let waker = Arc::new(TaskWaker(number, Arc::clone(&self.woken))).into();
        match task.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(()) => drop(self.tasks.lock().remove(number)),
            Poll::Pending => self.tasks.lock().get(number)?.1 = Some(task),
        }
        Some(())
    }
}

/// The channel to one callback. It references the exchange weakly, because the exchange's tasks hold channels.
#[derive(Clone)]
pub(super) struct Channel {
    exchange: Weak<Exchange>,
    sender: u64,
    pub(super) allows_key_locking: bool,
}

impl Channel {
    pub(super) fn new(exchange: &Arc<Exchange>, sender: u64) -> Channel {
        Channel { exchange: Arc::downgrade(exchange), sender, allows_key_locking: false }
    }

    /// Returns the queue that this callback's limiters share, or a new one if none of them is left.
    pub(super) fn swap_queue(&self, new: impl FnOnce() -> Arc<SwapQueue>) -> Arc<SwapQueue> {
        let Some(exchange) = self.exchange.upgrade() else { return new() };
        let mut queues = exchange.swap_queues.lock();
        queues.retain(|(_, queue)| queue.strong_count() > 0);
        let found = queues.iter().find(|(sender, _)| *sender == self.sender);
        if let Some(queue) = found.and_then(|(_, queue)| queue.upgrade()) {
            return queue;
        }
        let queue = new();
        queues.push((self.sender, Arc::downgrade(&queue)));
        queue
    }
}

impl Client for Channel {
    fn send(&self, mut args: Vec<String>) -> Task<SendResult> {
        let number = self.exchange.upgrade().map_or(0, |exchange| {
            let number = exchange.open.lock().add((None, None));
            for first in [self.sender, number] {
                args.insert(0, decimal(first));
            }
            exchange.unsent.lock().push_back(args);
            number
        });
        Box::pin(Request(number, self.exchange.clone()))
    }

    fn wall_clock_ms(&self) -> u64 {
        clock::wall_clock_ms()
    }

    fn allows_key_locking(&self) -> bool {
        self.allows_key_locking
    }
}

impl Executor for Channel {
    /// Expired tasks are dropped when a new one is spawned, so they need no timer.
    fn spawn(&self, task: Task<()>, at_most_ms: u64) {
        let Some(exchange) = self.exchange.upgrade() else { return };
        let now_ms = clock::system().now_ms();
        let remove_old = || exchange.tasks.lock().remove_oldest(|(until_ms, _)| *until_ms < now_ms);
        while remove_old().is_some() {}
        let number = exchange.tasks.lock().add((now_ms + at_most_ms, Some(task)));
        exchange.woken.lock().push_back(number);
    }

    fn loses_late_replies(&self) -> bool {
        self.exchange.upgrade().is_some_and(|exchange| exchange.loses_late_replies.load(Relaxed))
    }
}

struct Request(u64, Weak<Exchange>);

impl Future for Request {
    type Output = SendResult;

    fn poll(self: Pin<&mut Request>, context: &mut Context<'_>) -> Poll<SendResult> {
        let take = |exchange: Arc<Exchange>| {
            let mut open = exchange.open.lock();
            let (reply, waker) = open.get(self.0)?;
            *waker = Some(context.waker().clone());
            reply.take()
        };
        self.1.upgrade().and_then(take).map_or(Poll::Pending, Poll::Ready)
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        if let Some(exchange) = self.1.upgrade() {
            exchange.open.lock().remove(self.0);
        }
    }
}

struct TaskWaker(u64, Arc<Woken>);

impl Wake for TaskWaker {
    fn wake(self: Arc<TaskWaker>) {
        self.1.lock().push_back(self.0);
    }
}
