//! Calls of many threads over the same keys. The simulation has only one thread.

use ratelimit_core::driver::{
    All, Backend, Call, Capabilities, Executor, Member, OwnedKey, Profile, Query, Sent, Settings, Step, Supervisor,
    Task, Times, Transport, apply_in_memory,
};
use ratelimit_core::{AsKey, KeyRef, Limiter};
use std::future::poll_fn;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::task::{Poll, Waker};
use std::thread;
use std::time::Duration;

const THREADS: u64 = 8;
const CALLS: u64 = 150;
/// Permits only come back by a rollback, so a lost wake-up or a lost permit stops the test.
const LIMIT: &str = "sliding 3/day";

type Job = Box<dyn FnOnce() + Send>;

/// A store that replies from a thread of its own.
struct Delayed {
    counts: Arc<Limiter>,
    jobs: mpsc::Sender<Job>,
}

impl Backend for Delayed {
    fn profile(&self) -> Profile {
        Profile::new(Capabilities::Remote, Transport::Shards(1))
    }

    fn describe(&self) -> String {
        "delayed://".into()
    }

    fn send(&self, query: Query<KeyRef<'_>>, _: Times) -> Sent {
        let (counts, operation) = (Arc::clone(&self.counts), query.operation().map(OwnedKey::new));
        let slot = Arc::new(Mutex::new((None, None::<Waker>)));
        let filled = Arc::clone(&slot);
        let job = move || {
            let reply = apply_in_memory(&counts, operation.map(OwnedKey::as_key), None).unwrap();
            let (_, waker) = std::mem::replace(&mut *filled.lock().unwrap(), (Some(Ok(reply)), None));
            waker.into_iter().for_each(Waker::wake);
        };
        self.jobs.send(Box::new(job)).unwrap();
        Sent::Later(Box::pin(poll_fn(move |context| {
            let mut slot = slot.lock().unwrap();
            slot.1 = Some(context.waker().clone());
            slot.0.take().map_or(Poll::Pending, Poll::Ready)
        })))
    }

    fn executor(&self) -> &dyn Executor {
        self
    }
}

impl Executor for Delayed {
    fn spawn(&self, task: Task<()>, _: u64) {
        thread::spawn(|| Call::of_task(task).wait());
    }
}

/// Returns a function that creates members of one limiter.
fn limiter(is_remote: bool) -> Box<dyn Fn() -> Member + Send + Sync> {
    let counts = Arc::new(LIMIT.parse::<Limiter>().unwrap());
    if !is_remote {
        return Box::new(move || Member::Memory(Arc::clone(&counts)));
    }
    let ((jobs, queued), policies) = (mpsc::channel::<Job>(), counts.policies().to_vec());
    thread::spawn(move || queued.into_iter().for_each(|job| job()));
    let settings = Settings { deadline_ms: 60_000, ..Settings::new(|_| {}) };
    let supervisor =
        Arc::new(Supervisor::alone("api", &policies, Arc::new(Delayed { counts, jobs }), settings).unwrap());
    Box::new(move || Member::Stored(Arc::clone(&supervisor)))
}

fn run(are_remote: [bool; 3]) {
    let (limiters, key) = (Arc::new(are_remote.map(limiter)), "ada".as_key());
    let (done, finished) = mpsc::channel();
    let rounds = Arc::new(AtomicU64::new(0));
    for _ in 0..THREADS {
        let (limiters, done, rounds) = (Arc::clone(&limiters), done.clone(), Arc::clone(&rounds));
        thread::spawn(move || {
            for _ in 0..CALLS {
                let random = rounds.fetch_add(1, Ordering::Relaxed).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 20;
                let digit = |place: u32, base: u64| (random >> (place * 5)) % 32 % base;
                let (first, step, cost) = (digit(0, 3), 1 + digit(1, 2), 1 + digit(2, 3));
                let member = |index: u64| limiters[usize::try_from((first + index * step) % 3).unwrap()]();
                let parts = (0..=digit(3, 3)).map(|index| (member(index), key, cost));
                let grants = match digit(4, 6) {
                    0 => vec![member(0).wait(key, cost, None).wait().unwrap()],
                    1 => All::start_check(parts, None).wait().unwrap().decisions,
                    // Unless it is done by then, this call is cancelled after a few steps.
                    2 => {
                        let mut call = All::start_consume(parts, None);
                        let mut steps = (0..=digit(5, 4)).map(|_| (thread::yield_now(), call.poll(Waker::noop())).1);
                        let result = steps.find_map(|step: Step<_>| step.into_result().ok());
                        result.map(|result| result.unwrap().decisions).unwrap_or_default()
                    }
                    _ => All::start_consume(parts, None).wait().unwrap().decisions,
                };
                thread::yield_now();
                for (index, grant) in (0..).zip(grants) {
                    member(index).roll_back(key, grant, None, i64::MAX).wait().unwrap();
                }
            }
            done.send(()).unwrap();
        });
    }
    for _ in 0..THREADS {
        let stalled = |_| panic!("{are_remote:?} stalled after {rounds:?} calls");
        finished.recv_timeout(Duration::from_secs(30)).unwrap_or_else(stalled);
    }
    assert!(limiters.iter().all(|member| member().queue().is_idle()));
}

#[test]
fn no_call_stalls_in_memory() {
    run([false; 3]);
}

#[test]
fn no_call_stalls_behind_a_network() {
    run([true; 3]);
}

#[test]
fn no_call_stalls_over_both() {
    run([false, true, false]);
}
