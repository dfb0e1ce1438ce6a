//! Calls wait as the model says, in each store.

use crate::decisions::{Tested, decided, wrong};
use crate::store::{Kind, MINUTE, Store, open, open_ready};
use crate::subject::{BorrowedKey, policy};
use crate::swap_table::Table;
use crate::{for_stores, until};
use ratelimit_any::{CallError, Cluster, ClusterConfig, OpenError, WaitError};
use ratelimit_core::driver::{
    Backend, Call, Capabilities, Executor, Health, Operation, Profile, Query, Reply, Sent, Step, Times, Transport,
};
use ratelimit_core::{AsKey, DEFAULT_MAX_WAITERS, Decision, KeyRef, ManualClock, Policy};
use ratelimit_shared::{self as shared, BackendContext, Counts, OpenedBackend, built_in};
use ratelimit_testkit::waiting::{Order, Progress, WaitingSubject, WaitingWorld, Waits, drive_waiting};
use ratelimit_testkit::{Failure, Key, Vectors};
use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Wake, Waker};
use std::time::Duration;

/// A real store whose answers are waited for when they are asked for, because the vectors have no time for a round trip.
/// A swap store has no `clear`, so it comes with its table.
#[derive(Clone, Debug)]
struct AtOnce<T>(T, Option<Table>);

impl<S: shared::Store + Clone + 'static> shared::Store for AtOnce<S> {
    fn open(&self, name: &str, policies: &[Policy]) -> Result<Arc<dyn Counts>, OpenError> {
        built_in(self.clone(), name, policies)
    }

    fn open_backend(&self, name: &str, policies: &[Policy], context: BackendContext) -> OpenedBackend {
        Ok(Arc::new(AtOnce(self.0.open_backend(name, policies, context)?, self.1.clone())))
    }
}

impl Backend for AtOnce<Arc<dyn Backend>> {
    fn profile(&self) -> Profile {
        Profile::new(Capabilities::Remote, Transport::Connections)
    }

    fn describe(&self) -> String {
        self.0.describe()
    }

    fn send(&self, query: Query<KeyRef<'_>>, times: Times) -> Sent {
        if let (Query::Apply(Operation::Clear), Some(table)) = (query, &self.1) {
            table.rows.lock().unwrap().clear();
            return Sent::Later(Box::pin(ready(Ok(Reply::Done))));
        }
        // The timeouts of the vectors are not in real time.
        let times = Times { send_until_ms: u64::MAX, ..times };
        Sent::Later(Box::pin(ready(Call::of_task(self.0.send(query, times).into_task()).wait())))
    }

    fn executor(&self) -> &dyn Executor {
        self.0.executor()
    }

    fn health(&self, key: Option<KeyRef<'_>>) -> Arc<Health> {
        self.0.health(key)
    }
}

struct Subject(Store, Option<Arc<dyn shared::Store>>);

impl WaitingSubject for Subject {
    type Limiter = Tested;

    fn make_waiting(&self, world: &WaitingWorld) -> Tested {
        let clock = ManualClock::default();
        let mut options = self.0.options_for_a_world(world.max_identities).clock(clock.clone());
        if let Some(store) = &self.1 {
            options = options.store(Arc::clone(store));
        }
        let options = options.max_waiters(world.max_waiters.unwrap_or(DEFAULT_MAX_WAITERS));
        Tested::new(options.open(&world.policies.iter().map(policy).collect::<Vec<_>>()).unwrap(), clock)
    }
}

impl Waits for Tested {
    type Waiting = Call<Result<Decision, CallError>>;

    fn start(&self, key: &Key, cost: u64, timeout_ms: Option<u64>) -> Result<Self::Waiting, Failure> {
        Ok(self.0.wait(BorrowedKey::of(key).as_key(), cost, timeout_ms.map(Duration::from_millis)))
    }

    fn poll(&self, waiting: &mut Self::Waiting, _: u64, waker: &Waker) -> Progress {
        match waiting.poll(waker) {
            Step::Done(answer) => Progress::Done(answer.map(|made| (decided(made), made.timed_out)).map_err(wrong)),
            Step::Sleep(wait_ms) => Progress::Sleeps(wait_ms),
        }
    }

    fn close(&self) {
        self.0.close();
    }

    fn set_time(&self, now_ms: u64) {
        self.1.set(now_ms).unwrap();
    }
}

fn every_vector_holds(kind: Kind) {
    let store = Store::start(kind);
    let remote: Option<Arc<dyn shared::Store>> = match kind {
        Kind::Memory | Kind::Folder => None,
        Kind::Redis | Kind::Valkey => {
            Some(Arc::new(AtOnce(ratelimit_redis::Redis::new(&store.address).unwrap(), None)))
        }
        Kind::Postgres | Kind::Pgbouncer => {
            Some(Arc::new(AtOnce(ratelimit_postgres::Postgres::new(&store.address).unwrap(), None)))
        }
        Kind::Swap | Kind::LossySwap => {
            let (table, swap_store) = store.swap.clone().unwrap();
            Some(Arc::new(AtOnce(swap_store, Some(table))))
        }
        Kind::Cluster => {
            let config = ClusterConfig::from_address(&store.address).unwrap();
            Some(Arc::new(AtOnce(Cluster::join(config).unwrap(), None)))
        }
    };
    if let Some(remote) = &remote {
        open(&store.options().store(Arc::clone(remote)), "1/day").ready(MINUTE).wait().unwrap();
    }
    let (subject, mut failures) = (Subject(store, remote), Vec::new());
    for (_, world) in Vectors::load_waiting().unwrap() {
        let is_excused =
            kind.is_remote() && include_str!("waiting-exceptions.txt").lines().any(|line| line == world.name);
        match drive_waiting(&subject, &world, Order::First) {
            Err(difference) if !is_excused => failures.push(format!("{}: {difference}", world.name)),
            Ok(()) if is_excused && kind == Kind::Redis => {
                failures.push(format!("{} is excused, but holds", world.name))
            }
            _ => {}
        }
    }
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
}
for_stores!(every_vector_holds);

fn a_free_key_passes_while_the_queue_is_full(kind: Kind) {
    let store = Store::start(kind);
    let handle = open(&store.options().max_waiters(1), "sliding 1/hour");
    assert!(handle.consume("a", 1, None).wait().unwrap().is_allowed());
    assert!(!handle.check("a").wait().is_allowed());
    let _waits = handle.consume("a", 1, None);
    assert!(handle.consume("b", 1, None).wait().unwrap().is_allowed());
    assert_eq!(handle.consume("b", 1, None).wait(), Err(CallError::Wait(WaitError::TooManyWaiters { max_waiters: 1 })));
}
for_stores!(a_free_key_passes_while_the_queue_is_full);

fn a_manual_clock_wakes_a_waiting_call_when_it_is_due(kind: Kind) {
    struct Woken(AtomicBool);
    impl Wake for Woken {
        fn wake(self: Arc<Woken>) {
            self.0.store(true, Ordering::SeqCst);
        }
    }
    let (store, clock) = (Store::start(kind), ManualClock::default());
    let handle = open_ready(&store.options().clock(clock.clone()), "sliding 2/minute");
    let view = handle.with_limits("sliding 1/minute").unwrap();
    assert!(view.check("ada").wait().is_allowed());
    let (mut call, woken) = (view.wait("ada".as_key(), 1, None), Arc::new(Woken(false.into())));
    until(|| matches!(call.poll(&Arc::clone(&woken).into()), Step::Sleep(None)));
    woken.0.store(false, Ordering::SeqCst);
    clock.advance(59_999).unwrap();
    assert!(!woken.0.load(Ordering::SeqCst));
    clock.advance(1).unwrap();
    assert!(woken.0.load(Ordering::SeqCst));
    assert_eq!(call.wait().map(|made| (made.is_allowed(), made.at_ms)), Ok((true, 60_000)));
}
for_stores!(a_manual_clock_wakes_a_waiting_call_when_it_is_due);
