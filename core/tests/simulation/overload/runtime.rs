//! An async runtime on virtual time, for thousands of calls at once.

use crate::leases::task::{Sender, channel};
use ratelimit_core::ManualClock;
use ratelimit_core::driver::{Call, Executor, Task};
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::mem;
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, Wake};

#[derive(Clone)]
pub(super) struct Runtime {
    pub(super) clock: ManualClock,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    tasks: Vec<Option<Task<()>>>,
    woken: VecDeque<usize>,
    timers: BTreeMap<u64, Vec<Sender<()>>>,
}

struct TaskWaker(Weak<Mutex<State>>, usize);

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        if let Some(state) = self.0.upgrade() {
            state.lock().unwrap().woken.push_back(self.1);
        }
    }
}

impl Runtime {
    pub(super) fn new() -> Runtime {
        Runtime { clock: ManualClock::new(0).unwrap(), state: Arc::default() }
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.clock.now_ms()
    }

    pub(super) fn start(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut state = self.state.lock().unwrap();
        let index = state.tasks.len();
        state.tasks.push(Some(Box::pin(task)));
        state.woken.push_back(index);
    }

    pub(super) fn sleep_until(&self, at_ms: u64) -> Task<()> {
        let (sender, timer) = channel();
        self.state.lock().unwrap().timers.entry(at_ms.max(self.now_ms())).or_default().push(sender);
        timer
    }

    pub(super) fn finish<T: Send + 'static>(&self, call: Call<T>) -> Task<T> {
        let runtime = self.clone();
        Box::pin(call.finish(move |time| runtime.sleep(time.as_millis().try_into().unwrap_or(u64::MAX))))
    }

    /// Runs everything until a call has ended.
    pub(super) fn block_on<T: Send + 'static>(&self, call: Call<T>) -> T {
        let (sender, receiver) = std::sync::mpsc::channel();
        let result = self.finish(call);
        self.start(async move { sender.send(result.await).unwrap() });
        self.run_for(0);
        loop {
            match receiver.try_recv() {
                Ok(result) => return result,
                Err(_) => self.run_for(1),
            }
        }
    }

    pub(super) fn run_for(&self, ms: u64) {
        let ends_ms = self.now_ms() + ms;
        loop {
            while self.poll_next() {}
            let mut state = self.state.lock().unwrap();
            let Some(due) = state.timers.first_entry().filter(|first| *first.key() <= ends_ms) else { break };
            let (at_ms, timers) = due.remove_entry();
            drop(state);
            self.clock.advance(at_ms - self.now_ms()).unwrap();
            for timer in timers.into_iter().filter(Sender::has_receiver) {
                timer.send(());
            }
        }
        self.clock.advance(ends_ms - self.now_ms()).unwrap();
    }

    /// Returns false if no task has been woken.
    fn poll_next(&self) -> bool {
        let mut state = self.state.lock().unwrap();
        let Some(index) = state.woken.pop_front() else { return false };
        let Some(mut task) = state.tasks[index].take() else { return true };
        drop(state);
        let waker = Arc::new(TaskWaker(Arc::downgrade(&self.state), index)).into();
        if task.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
            self.state.lock().unwrap().tasks[index] = Some(task);
        }
        true
    }

    /// Drops the tasks, which refer to the runtime, and those that they spawn when they are dropped.
    pub(super) fn shut_down(&self) {
        loop {
            let tasks = mem::take(&mut self.state.lock().unwrap().tasks);
            if tasks.is_empty() {
                return;
            }
        }
    }
}

impl Executor for Runtime {
    fn spawn(&self, mut task: Task<()>, at_most_ms: u64) {
        let mut timeout = self.sleep(at_most_ms);
        self.start(poll_fn(move |context| match task.as_mut().poll(context) {
            Poll::Pending => timeout.as_mut().poll(context),
            Poll::Ready(()) => Poll::Ready(()),
        }));
    }

    fn sleep(&self, ms: u64) -> Task<()> {
        self.sleep_until(self.now_ms().saturating_add(ms))
    }
}
