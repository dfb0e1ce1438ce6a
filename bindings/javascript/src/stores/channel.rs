//! Carries requests from a store to its JavaScript callback, and replies back. It all runs on the JavaScript thread.
//!
//! A request has this life cycle:
//!
//! 1. `Channel::send` adds it to `open` and `unsent`, and returns its future, a `Request`.
//! 2. JavaScript takes it with `next_request`, and calls the callback.
//! 3. JavaScript passes the result to `reply`, which stores it and wakes whoever has polled the future.
//! 4. Dropping the future removes it from `open`. A later reply is ignored.
//!
//! A background task, such as one that awaits a late reply, has no caller to poll it. So the exchange is its executor:
//!
//! 1. `Channel::spawn` adds it to `tasks` and `woken`.
//! 2. `next_request` polls it, and does so again whenever its waker has put it back into `woken`.
//! 3. It is dropped when it completes, or by a `spawn` after it and all older tasks have expired.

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
/// The numbers of the tasks that have to be polled.
type Woken = Mutex<VecDeque<u64>>;

/// The requests of all callback stores, and the background tasks that await replies without a caller.
#[derive(Default)]
pub(super) struct Exchange {
    /// Each request as JavaScript gets it: its number, its callback's number, and the arguments.
    unsent: Mutex<VecDeque<Vec<String>>>,
    open: Mutex<Recent<OpenRequest>>,
    tasks: Mutex<Recent<BackgroundTask>>,
    woken: Arc<Woken>,
    swap_queues: Mutex<Vec<CallbackQueue>>,
    pub(super) loses_late_replies: AtomicBool,
}

/// A request whose future still exists.
struct OpenRequest {
    reply: Option<SendResult>,
    waker: Option<Waker>,
}

struct BackgroundTask {
    expires_at_ms: u64,
    /// `None` while it is polled. It runs outside the lock, because it may spawn other tasks.
    future: Option<Task<()>>,
}

/// The queue of a swap store. The store's limiters own it.
struct CallbackQueue {
    sender: u64,
    queue: Weak<SwapQueue>,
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
        if let Some(open) = self.open.lock().get(request) {
            open.reply = Some(reply);
            if let Some(waker) = open.waker.take() {
                waker.wake();
            }
        }
    }

    /// Polls a task, unless it has been dropped since it was woken.
    fn run(&self, number: u64) {
        let Some(mut future) = self.tasks.lock().get(number).and_then(|task| task.future.take()) else { return };
        let waker = Arc::new(TaskWaker { task: number, woken: Arc::clone(&self.woken) }).into();
        if future.as_mut().poll(&mut Context::from_waker(&waker)).is_ready() {
            self.tasks.lock().remove(number);
        } else if let Some(task) = self.tasks.lock().get(number) {
            task.future = Some(future);
        }
    }
}

/// The channel to one callback. It references the exchange weakly, because the exchange's tasks hold channels.
#[derive(Clone)]
pub(super) struct Channel {
    exchange: Weak<Exchange>,
    /// The number of the callback.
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
        queues.retain(|entry| entry.queue.strong_count() > 0);
        let found = queues.iter().find(|entry| entry.sender == self.sender);
        if let Some(queue) = found.and_then(|entry| entry.queue.upgrade()) {
            return queue;
        }
        let queue = new();
        queues.push(CallbackQueue { sender: self.sender, queue: Arc::downgrade(&queue) });
        queue
    }
}

impl Client for Channel {
    fn send(&self, mut args: Vec<String>) -> Task<SendResult> {
        let number = self.exchange.upgrade().map_or(0, |exchange| {
            let number = exchange.open.lock().add(OpenRequest { reply: None, waker: None });
            for first in [self.sender, number] {
                args.insert(0, decimal(first));
            }
            exchange.unsent.lock().push_back(args);
            number
        });
        Box::pin(Request { number, exchange: self.exchange.clone() })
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
        let remove_old = || exchange.tasks.lock().remove_oldest(|task| task.expires_at_ms < now_ms);
        while remove_old().is_some() {}
        let number =
            exchange.tasks.lock().add(BackgroundTask { expires_at_ms: now_ms + at_most_ms, future: Some(task) });
        exchange.woken.lock().push_back(number);
    }

    fn loses_late_replies(&self) -> bool {
        self.exchange.upgrade().is_some_and(|exchange| exchange.loses_late_replies.load(Relaxed))
    }
}

/// The future of a reply. It stays pending if the exchange is gone.
struct Request {
    number: u64,
    exchange: Weak<Exchange>,
}

impl Future for Request {
    type Output = SendResult;

    fn poll(self: Pin<&mut Request>, context: &mut Context<'_>) -> Poll<SendResult> {
        let Some(exchange) = self.exchange.upgrade() else { return Poll::Pending };
        let mut open = exchange.open.lock();
        let Some(request) = open.get(self.number) else { return Poll::Pending };
        request.waker = Some(context.waker().clone());
        request.reply.take().map_or(Poll::Pending, Poll::Ready)
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        if let Some(exchange) = self.exchange.upgrade() {
            exchange.open.lock().remove(self.number);
        }
    }
}

struct TaskWaker {
    task: u64,
    woken: Arc<Woken>,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<TaskWaker>) {
        self.woken.lock().push_back(self.task);
    }
}
