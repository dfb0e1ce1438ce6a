//! Options by name, stores by address, and what an operator sees of them.

use super::configs::config;
use super::stores::open;
use super::waiting::{cancel, consume, expect_order, next, start};
use super::*;
use ratelimit::ratelimit_decider::*;
use std::ffi::{c_char, c_void};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Sender, channel};

static DAILY: [ratelimit_policy; 1] = [ratelimit_policy { algorithm: 3, limit: 2, window_ms: 86_400_000, refill: 0 }];

fn try_with(
    config: ratelimit_config,
    options: &[(&str, &str)],
) -> (ratelimit_status, &'static str, *mut ratelimit_limiter) {
    let options: Vec<_> = options.iter().map(|(name, value)| option(name, value)).collect();
    open(&ratelimit_config { options: options.as_ptr(), option_count: options.len(), ..config })
}

fn with(config: ratelimit_config, options: &[(&str, &str)]) -> *mut ratelimit_limiter {
    let (status, _, limiter) = try_with(config, options);
    assert_eq!(status, RATELIMIT_OK, "{}", message());
    limiter
}

fn ready(limiter: *mut ratelimit_limiter, timeout_ms: u64) -> ratelimit_status {
    // SAFETY: it is a limiter.
    unsafe { ratelimit_ready(limiter, timeout_ms) }
}

unsafe extern "C" fn warn(context: *mut c_void, _: i32, message: *const c_char) {
    // SAFETY: each test here passes a sender.
    let _ = unsafe { &*context.cast::<Sender<String>>() }.send(text(message).to_owned());
}

fn warning_to(sender: &Sender<String>) -> ratelimit_config {
    ratelimit_config { warning: Some(warn), warning_context: ptr::from_ref(sender).cast_mut().cast(), ..config(&DAILY) }
}

#[test]
fn every_address_shares_counts_and_keeps_waits_in_order() {
    let folder = tempfile::tempdir().unwrap();
    for store in ["memory://", &format!("file://{}", folder.path().display()), "cluster://?listen=127.0.0.1:0"] {
        let by_field = ratelimit_config { store: store.as_ptr().cast(), store_length: store.len(), ..config(&DAILY) };
        let options = [("name", "shared"), ("store", store)];
        let (one, two) = (with(by_field, &options[..1]), with(config(&DAILY), &options));
        assert_eq!(ready(one, RATELIMIT_FOREVER), RATELIMIT_OK);
        let decisions = [one, two, one].map(|limiter| check(limiter, &key(b"ada"), RATELIMIT_NOW));
        assert_eq!(decisions.map(|decision| (decision.kind, decision.reserved)), [(0, 0), (0, 0), (1, 0)], "{store}");
        let paced = with(config(&[ratelimit_policy { window_ms: 10, ..DAILY[0] }]), &options);
        expect_order(paced);
        [one, two, paced].into_iter().for_each(free);
    }
}

#[test]
fn handles_on_a_memory_url_have_their_own_stats_lockouts_and_warnings() {
    let (sender, warnings) = channel();
    let options = [("name", "own"), ("store", "memory://"), ("max_identities", "1"), ("lockout_ms", "172800000")];
    let (plain, locking) = (with(warning_to(&sender), &options[..3]), with(config(&DAILY), &options));
    let decisions = [plain, plain, plain, locking, plain].map(|limiter| check(limiter, &key(b"ada"), RATELIMIT_NOW));
    let blocked = (1, 16);
    assert_eq!(decisions.map(|made| (made.kind, made.reserved)), [(0, 0), (0, 0), (1, 0), blocked, blocked]);

    assert_eq!(check(plain, &key(b"bob"), RATELIMIT_NOW).kind, 2);
    assert!(warnings.try_iter().any(|text| text.contains("is full")), "it warns before the check returns");
    let mut stats = ratelimit_stats_t { allowed: 0, denied: 0, saturated: 0, exceeds_limit: 0 };
    // SAFETY: each pointer is to what it says.
    assert_eq!(unsafe { ratelimit_stats(plain, &mut stats) }, RATELIMIT_OK);
    assert_eq!(stats, ratelimit_stats_t { allowed: 2, denied: 2, saturated: 1, exceeds_limit: 0 });
    [plain, locking].into_iter().for_each(free);
}

#[test]
fn a_message_is_cut_where_its_room_ends() {
    let (status, _, _) = try_with(config(&DAILY), &[(&"x".repeat(10_000), "5")]);
    assert_eq!((status, message().len()), (RATELIMIT_MALFORMED, 511));
}

#[test]
fn a_wrong_option_is_named() {
    for (name, value, expected) in [
        ("deadline", "5", "unknown option deadline; expected one of "),
        ("deadline_ms", "-1", "deadline_ms is -1, must be "),
        ("on_store_error", "alow", "on_store_error is \"alow\", must be "),
        ("name", "login", "name is set without a store"),
    ] {
        assert_eq!(
            try_with(config(&DAILY), &[(name, value)]),
            (RATELIMIT_MALFORMED, "config.options", ptr::null_mut())
        );
        assert!(message().starts_with(expected), "{}", message());
    }
    let missing = ratelimit_config { option_count: 1, ..config(&DAILY) };
    assert_eq!(open(&missing).0, RATELIMIT_NULL_POINTER);
}

#[test]
fn options_work_without_a_store_and_win_over_fields() {
    let limiter = with(config(&DAILY), &[("max_waiters", "1"), ("max_identities", "1")]);
    assert_eq!(consume(limiter, 2, 0).1.kind, 0);
    assert_eq!(check(limiter, &key(b"eve"), RATELIMIT_NOW).kind, 2);
    start(limiter, RATELIMIT_FOREVER, drop);
    assert_eq!(consume(limiter, 1, RATELIMIT_FOREVER).0, RATELIMIT_TOO_MANY_WAITERS);
    free(limiter);
}

#[test]
fn a_failed_store_is_counted_and_reported_and_a_refund_goes_to_who_decided() {
    let folder = tempfile::tempdir().unwrap();
    let store = format!("unix://{}/missing", folder.path().display());
    for (rule, decider, permits) in
        [("allow", RATELIMIT_DECIDED_BY_NOBODY, 0), ("local", RATELIMIT_DECIDED_BY_LOCAL, 1)]
    {
        let ((sender, warnings), ada) = (channel(), key(b"ada"));
        let limiter = with(warning_to(&sender), &[("name", rule), ("store", &store), ("on_store_error", rule)]);
        assert_eq!(ready(limiter, 0), RATELIMIT_NOT_READY);
        assert!(message().contains("No such file"), "{}", message());
        let (decision, mut refunded, mut busy, mut failed) = (check(limiter, &ada, RATELIMIT_NOW), 7, 7, 7);
        // SAFETY: each pointer is to what it says.
        unsafe {
            assert_eq!(ratelimit_decided_by(&decision), decider as i32);
            assert_eq!(ratelimit_refund(limiter, &ada, &decision, RATELIMIT_NOW, &mut refunded), RATELIMIT_OK);
            assert_eq!(ratelimit_degraded_stats(limiter, &mut busy, &mut failed), RATELIMIT_OK);
        }
        assert_eq!((refunded, busy, failed), (permits, 0, 1));
        assert!(warnings.try_recv().unwrap().contains("/missing"));
        free(limiter);
    }
}

#[test]
fn a_wait_for_a_failed_store_warns_before_it_ends() {
    let (folder, (sender, warnings)) = (tempfile::tempdir().unwrap(), channel());
    let store = format!("unix://{}/missing", folder.path().display());
    let open = |name| with(warning_to(&sender), &[("name", name), ("store", &store), ("on_store_error", "deny")]);
    let (started, blocked) = (open("started"), open("blocked"));
    start(started, RATELIMIT_FOREVER, drop);
    assert!(next(&warnings).contains("\"started\""));
    free(started);
    warnings.try_iter().for_each(drop);
    let address = blocked as usize;
    let thread = std::thread::spawn(move || consume(address as _, 1, RATELIMIT_FOREVER).0);
    assert!(next(&warnings).contains("\"blocked\""));
    // SAFETY: it is a limiter.
    assert_eq!((unsafe { ratelimit_close(blocked) }, thread.join().unwrap()), (RATELIMIT_OK, RATELIMIT_CLOSED));
    free(blocked);
}

#[test]
fn warnings_of_a_cluster_and_of_a_limiter_without_a_callback_go_to_the_function_of_the_process() {
    let (sender, warnings) = channel::<String>();
    // SAFETY: the sender is never freed.
    assert_eq!(unsafe { ratelimit_on_warning(Some(warn), Box::into_raw(Box::new(sender)).cast()) }, RATELIMIT_OK);
    let (text, mut small) = ("bucket 10 + 50000/second", std::ptr::null_mut());
    // SAFETY: each pointer is to what it says.
    assert_eq!(unsafe { ratelimit_new_from_text(text.as_ptr().cast(), text.len(), &mut small) }, RATELIMIT_OK);
    assert!(warnings.try_iter().any(|text| text.ends_with("a capacity of 50 would reach its rate")));
    free(small);
    let first = format!("127.0.0.1:{}", ratelimit_testkit::free_port());
    let stores =
        [format!("cluster://?listen={first}&name=one"), format!("cluster://{first}?listen=127.0.0.1:0&name=two")];
    let limiters = stores.map(|store| with(config(&DAILY), &[("name", "login"), ("store", &store)]));
    while !next(&warnings).contains(&format!("no connection with {first}")) {}
    limiters.into_iter().for_each(free);
}

#[test]
fn the_clock_of_a_freed_limiter_is_not_read_for_the_counts_that_stay() {
    static READS: AtomicU64 = AtomicU64::new(0);
    unsafe extern "C" fn clock(_: *mut c_void) -> u64 {
        READS.fetch_add(1, Ordering::Relaxed)
    }
    let reads = [Some(clock as _), None].map(|clock| {
        let limiter = with(ratelimit_config { clock, ..config(&DAILY) }, &[("name", "clock"), ("store", "memory://")]);
        check(limiter, &key(b"ada"), RATELIMIT_NOW);
        free(limiter);
        READS.load(Ordering::Relaxed)
    });
    assert!(reads[0] > 0 && reads[1] == reads[0], "{reads:?}");
}

/// A late answer can come after `ratelimit_free`, when the clock's context is gone.
#[test]
fn the_late_answer_of_a_cancelled_wait_does_not_read_the_clock() {
    static LATE_READS: AtomicU64 = AtomicU64::new(0);
    unsafe extern "C" fn clock(_: *mut c_void) -> u64 {
        let serves_connections = std::thread::current().name() == Some("ratelimit");
        LATE_READS.fetch_add(serves_connections.into(), Ordering::Relaxed);
        1000
    }
    let options = [("name", "late"), ("store", "cluster://?listen=127.0.0.1:0&name=late")];
    let policies = [ratelimit_policy { limit: 100, ..DAILY[0] }];
    let limiter = with(ratelimit_config { clock: Some(clock), ..config(&policies) }, &options);
    let answered: u32 = (0..50).map(|_| u32::from(!cancel(start(limiter, 0, drop)))).sum();
    let is_given_back = |_| {
        std::thread::sleep(std::time::Duration::from_millis(10));
        let mut remaining = 0;
        // SAFETY: each pointer is to what it says.
        assert_eq!(unsafe { ratelimit_remaining(limiter, &key(b"ada"), RATELIMIT_NOW, &mut remaining) }, RATELIMIT_OK);
        remaining == 100 - answered
    };
    assert!((0..3000).any(is_given_back));
    free(limiter);
    assert_eq!(LATE_READS.load(Ordering::Relaxed), 0);
}
