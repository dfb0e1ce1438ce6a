//! A store behind a network with delays and partitions, and tasks that only run when they have asked to.

use ratelimit_core::driver::{
    Backend, Call, Capabilities, Executor, Failure, Health, Operation, OwnedKey, Profile, Query, Sent, Step, Task,
    Times, Transport, apply_in_memory,
};
use ratelimit_core::{AsKey, KeyRef, Limiter, Policy};
use std::future::{pending, poll_fn};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Poll, Wake, Waker};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Outage {
    Errors,
    /// Rollbacks still work, as in a store that is out of memory.
    ChecksFail,
    /// Requests are executed when the outage ends.
    Timeouts,
}

/// Executes a request at the store's time, and returns the delivery of its reply.
type Request = Box<dyn FnOnce(u64) -> Delivery + Send>;
pub(super) type Delivery = Box<dyn FnOnce() + Send>;

/// The connection of one process.
#[derive(Default)]
pub(super) struct Link {
    pub(super) outage: Option<Outage>,
    pub(super) requests: Vec<Request>,
    pub(super) spawned: Vec<Task<()>>,
    pub(super) sent: usize,
    /// Set for a store with its own connections.
    pub(super) health: Option<Arc<Health>>,
    /// The timers of background tasks, which never fire.
    pub(super) sleeps_ms: Vec<u64>,
}

pub(super) struct Remote(pub(super) Arc<Limiter>, pub(super) Arc<Mutex<Link>>);

impl Backend for Remote {
    fn profile(&self) -> Profile {
        let transport =
            if self.1.lock().unwrap().health.is_some() { Transport::Connections } else { Transport::Shards(1) };
        Profile::new(Capabilities::Remote, transport)
    }

    fn describe(&self) -> String {
        "simulated".into()
    }

    fn with_policies(&self, policies: &[Policy]) -> Option<Arc<dyn Backend>> {
        Some(Arc::new(Remote(Arc::new(Limiter::with_policies(&self.0, policies).unwrap()), Arc::clone(&self.1))))
    }

    fn health(&self, _: Option<KeyRef<'_>>) -> Arc<Health> {
        self.1.lock().unwrap().health.clone().unwrap_or_default()
    }

    fn send(&self, query: Query<KeyRef<'_>>, _: Times) -> Sent {
        let Query::Apply(operation) = query else { panic!("leases do not read usage") };
        let mut link = self.1.lock().unwrap();
        link.sent += 1;
        if let (Some(Outage::Errors), _) | (Some(Outage::ChecksFail), Operation::Decide { .. }) =
            (link.outage, operation)
        {
            return Sent::Done(Err(Failure::Error("down".into())));
        }
        let slot = Arc::new(Mutex::new((None, Waker::noop().clone())));
        let (limiter, operation, filled) = (Arc::clone(&self.0), operation.map(OwnedKey::new), Arc::clone(&slot));
        link.requests.push(Box::new(move |now_ms| {
            let reply = apply_in_memory(&limiter, operation.map(OwnedKey::as_key), Some(now_ms)).unwrap();
            Box::new(move || {
                let mut slot = filled.lock().unwrap();
                slot.0 = Some(Ok(reply));
                slot.1.wake_by_ref();
            })
        }));
        Sent::Later(Box::pin(poll_fn(move |context| {
            let mut slot = slot.lock().unwrap();
            slot.1.clone_from(context.waker());
            slot.0.take().map_or(Poll::Pending, Poll::Ready)
        })))
    }

    fn executor(&self) -> &dyn Executor {
        self
    }
}

impl Executor for Remote {
    fn spawn(&self, task: Task<()>, _: u64) {
        self.1.lock().unwrap().spawned.push(task);
    }

    fn sleep(&self, ms: u64) -> Task<()> {
        self.1.lock().unwrap().sleeps_ms.push(ms);
        Box::pin(pending())
    }
}

#[derive(Default)]
struct Flag(AtomicBool);

impl Wake for Flag {
    fn wake(self: Arc<Flag>) {
        self.0.store(true, Relaxed);
    }
}

/// A call that is polled only after a wake-up or its timer, so that a lost wake-up shows.
pub(super) struct Driven<T> {
    call: Call<T>,
    is_woken: Arc<Flag>,
    timer_ms: u64,
}

impl<T: 'static> Driven<T> {
    pub(super) fn new(call: Call<T>) -> Driven<T> {
        Driven { call, is_woken: Arc::default(), timer_ms: 0 }
    }

    pub(super) fn run(&mut self, now_ms: u64) -> Option<T> {
        if self.is_woken.0.swap(false, Relaxed) || now_ms >= self.timer_ms {
            match self.call.poll(&Arc::clone(&self.is_woken).into()) {
                Step::Done(result) => return Some(result),
                Step::Sleep(wait_ms) => self.timer_ms = wait_ms.map_or(u64::MAX, |wait_ms| now_ms + wait_ms),
            }
        }
        None
    }
}
