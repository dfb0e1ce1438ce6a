//! What only `SwapStore` has. The rules of its rounds are tested in core.

#[allow(dead_code, reason = "other stores use more of it")]
#[path = "../../../../stores/redis/tests/redis/leases/replay.rs"]
mod replay;

use crate::load::all;
use crate::store::{Kind, MINUTE, Store, named, open, open_ready};
use crate::swap_table::Table;
use crate::{for_stores, soon, until};
use ratelimit_any::{CallError, DecidedBy, OnStoreError, OpenError, Options, Policy, SwapStore, wall_clock_ms};
use ratelimit_shared::{self as shared, BackendContext, Counts, Store as _};
use ratelimit_testkit::leases::Command;
use std::sync::atomic::{AtomicI64, AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Mutex, RwLock};
use std::task::{Context, Waker};
use std::thread;
use tokio::runtime::{Builder, Runtime};

fn options(store: impl shared::Store + 'static) -> Options {
    named("api").store(Arc::new(store)).on_warning(|_| {})
}

fn runtime() -> Runtime {
    Builder::new_current_thread().enable_time().build().unwrap()
}

for_stores!(every_lease_vector_holds: swap, lossy_swap);
fn every_lease_vector_holds(kind: Kind) {
    let (store, runtime) = (Store::start(kind), runtime());
    let (_, swap_store) = store.swap.as_ref().unwrap();
    let open = |limits: &str| {
        swap_store.open_backend("jobs", &Policy::parse_stack(limits).unwrap(), BackendContext::default()).unwrap()
    };
    for mut case in replay::all_cases() {
        // A case has one key.
        for step in case.steps.iter_mut().filter(|step| matches!(step.command, Command::Clear)) {
            step.command = Command::Reset;
        }
        runtime.block_on(replay::replay(&case, open));
    }
}

#[test]
fn stores_that_share_a_table_share_the_limit() {
    for limits in ["100/360d", "sliding 100/hour", "bucket 100 + 1/day"] {
        let table = Table::default();
        let allowed = || {
            let handle = open(&options(table.blocking_store()), limits);
            let decisions: Vec<_> = (0..48).map(|_| handle.check("ada").wait()).collect();
            assert!(decisions.iter().all(|decision| !decision.degraded));
            decisions.iter().filter(|decision| decision.is_allowed()).count()
        };
        let allowed =
            thread::scope(|scope| [(); 4].map(|()| scope.spawn(allowed)).map(|thread| thread.join().unwrap()));
        assert_eq!(allowed.iter().sum::<usize>(), 100, "{limits}");
    }
}

#[test]
fn a_call_that_nobody_polls_holds_up_no_other() {
    // A stalled round would give way after half of this deadline.
    let options = options(Table::default().blocking_store().max_concurrency(1)).deadline(60 * MINUTE);
    let handle = open(&options, "sliding 5/hour");
    let (never_polled, mut polled_once) = (handle.check("ada"), Box::pin(handle.check("bob")));
    let _ = polled_once.as_mut().poll(&mut Context::from_waker(Waker::noop()));
    assert_eq!(["eve", "bob", "ada"].map(|key| soon(handle.check(key)).remaining), [4, 3, 3]);
    assert_eq!(never_polled.wait().remaining, 4);
}

#[test]
fn a_call_reaches_the_table_without_being_polled() {
    let table = Table::default();
    let handle = open(&options(table.blocking_store()), "sliding 5/hour");
    let call = handle.check("ada");
    until(|| table.rows.lock().unwrap().len() == 1);
    assert_eq!(call.wait().remaining, 4);
}

#[test]
fn max_concurrency_covers_all_limits_and_clones_of_a_store() {
    let (gate, running) = (Arc::new(RwLock::new(())), Arc::new([AtomicU32::new(0), AtomicU32::new(0)]));
    let (closed, waits_at, counters) = (gate.write().unwrap(), Arc::clone(&gate), Arc::clone(&running));
    let load = move |_: &str| {
        let [now, most] = &*counters;
        most.fetch_max(now.fetch_add(1, SeqCst) + 1, SeqCst);
        drop(waits_at.read().unwrap());
        now.fetch_sub(1, SeqCst);
        Ok::<_, String>(None)
    };
    let store = SwapStore::blocking(load, |_, _, _, _| Ok::<_, String>(true)).max_concurrency(3);
    let handles = ["5/hour", "9/hour"].map(|limits| open(&options(store.clone()), limits));
    let calls: Vec<_> = (0..40).map(|number| handles[number % 2].check(number.to_string())).collect();
    until(|| running[0].load(SeqCst) >= 3);
    drop(closed);
    assert!(all(calls.into_iter()).iter().all(|decision| !decision.degraded));
    assert_eq!(running[1].load(SeqCst), 3);

    let error = options(store.max_concurrency(0)).open_str("5/hour").unwrap_err();
    assert_eq!(error.to_string(), "max_concurrency is 0, must be an integer from 1 to 65535");
}

#[test]
fn an_error_or_a_panic_goes_to_the_local_fallback_with_a_warning() {
    let absent = |_: &str| Ok::<_, String>(None);
    let stores = [
        (SwapStore::blocking(absent, |_, _, _, _| Err("database is locked")), "database is locked"),
        (SwapStore::blocking(absent, |_, _, _, _| -> Result<_, String> { panic!("on purpose") }), "panicked"),
        (SwapStore::new(async |_| Err("pool timed out"), async |_, _, _, _| Ok::<_, String>(true)), "pool timed out"),
        (
            SwapStore::new(
                async |_| Ok::<_, String>(None),
                async |_, _, _, _| -> Result<_, String> { panic!("on purpose") },
            ),
            "panicked",
        ),
    ];
    for (store, cause) in stores {
        let warnings = Arc::new(Mutex::new(String::new()));
        let log = Arc::clone(&warnings);
        let options = options(store).on_store_error(OnStoreError::Allow);
        let handle = open(&options.on_warning(move |text| log.lock().unwrap().push_str(text)), "sliding 1/hour");
        let decisions = [(); 2].map(|()| handle.check("ada").wait());
        assert_eq!(
            decisions.map(|made| (made.is_allowed(), made.decided_by)),
            [true, false].map(|is| (is, DecidedBy::Local))
        );
        let warnings = warnings.lock().unwrap();
        assert!(warnings.contains("(your own database) cannot be used") && warnings.contains(cause), "{warnings}");
    }
}

#[test]
fn a_check_that_keeps_losing_is_denied_at_the_default_deadline() {
    let table = Table::default();
    let other = open(&options(table.blocking_store()), "1000000/360d");
    let reader = table.clone();
    let swap = move |key: &str, old: Option<&str>, new: &str, _| {
        let _ = other.check("ada").wait();
        table.swap(key, old, new)
    };
    let store = SwapStore::blocking(move |key| reader.load(key), swap);
    let handle = open(&Options::new().name("api").store(Arc::new(store)).on_warning(|_| {}), "1000000/360d");
    // On an overloaded machine, the deadline can pass before the first loss.
    until(|| {
        let decision = handle.check("ada").wait();
        (decision.is_allowed(), decision.decided_by) == (false, DecidedBy::Nobody)
    });
    assert!(handle.stats().busy > 0);
}

#[test]
fn the_expiry_is_a_unix_time() {
    let expiry = Arc::new(AtomicI64::new(0));
    let seen = Arc::clone(&expiry);
    let swap =
        move |_: &str, _: Option<&str>, _: &str, expires_at_ms| Ok::<_, String>(seen.swap(expires_at_ms, SeqCst) == 0);
    let handle = open(&options(SwapStore::blocking(|_| Ok::<_, String>(None), swap)), "sliding 5/hour");
    let (before_ms, decision, after_ms) = (wall_clock_ms(), handle.check("ada").wait(), wall_clock_ms());
    assert!((before_ms..=after_ms).contains(&decision.at_ms));
    assert_eq!(u64::try_from(expiry.load(SeqCst)), Ok(decision.at_ms + 3_600_000 + 300_000));
}

#[test]
fn ready_rejects_a_swap_without_a_condition() {
    let table = Table::default();
    let reader = table.clone();
    let swap = move |key: &str, _: Option<&str>, new: &str, _| table.swap(key, table.load(key)?.as_deref(), new);
    let handle = open(&options(SwapStore::blocking(move |key| reader.load(key), swap)), "5/hour");
    let error = handle.ready(MINUTE).wait().unwrap_err().to_string();
    assert!(error.contains("must return false if the key exists"), "{error}");
}

#[test]
fn a_store_that_wraps_it_keeps_its_features() {
    #[derive(Debug)]
    struct Tenant(SwapStore);
    impl shared::Store for Tenant {
        fn open(&self, name: &str, policies: &[Policy]) -> Result<Arc<dyn Counts>, OpenError> {
            self.0.open(&format!("acme-{name}"), policies)
        }
    }
    let table = Table::default();
    let options = options(Tenant(table.blocking_store()));
    let handle = open_ready(&options, "5/month");
    assert_eq!(handle.with_limits("9/month").unwrap().charge("ada", 7).wait().unwrap().remaining, 2);
    assert!(table.rows.lock().unwrap().keys().any(|key| key.starts_with("rl1:acme-api:")));
    assert!(matches!(handle.clear().wait(), Err(CallError::Unsupported(_))));
    assert!(options.open_concurrency(1, None).unwrap().reserve("ada", "run-1").wait().unwrap().is_allowed());
}

#[test]
fn plain_counts_use_the_runtime_of_their_caller_and_share_the_counters_of_a_handle() {
    let (store, policies) = (Table::default().lossy_store(), Policy::parse_stack("sliding 2/hour").unwrap());
    let limiter = Options::new().name("api").store(Arc::new(store.clone())).deadline(MINUTE).open(&policies).unwrap();
    let counts = store.open("api", &policies).unwrap();
    runtime().block_on(async {
        let first = limiter.check("ada").await;
        assert_eq!(counts.decide(ratelimit_any::KeyRef::plain(b"ada"), None, 1, true).await.unwrap().remaining, 0);
        assert!(!limiter.check("ada").await.is_allowed());
        assert_eq!(limiter.refund("ada", &first).await, Ok(1));
    });
}
