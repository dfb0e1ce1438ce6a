//! Limiters with a store behind a network, or with one of the caller's own.

use super::configs::config;
use super::waiting::{next, start};
use super::*;
use std::collections::HashMap;
use std::ffi::{CStr, c_char, c_void};
use std::mem::offset_of;
use std::ptr::null_mut;
use std::sync::Mutex;

const WINDOW_MS: u64 = 60_000;
static POLICY: [ratelimit_policy; 1] = [ratelimit_policy { algorithm: 1, limit: 3, window_ms: WINDOW_MS, refill: 0 }];

pub(crate) type Counts = Mutex<HashMap<(String, u64), u64>>;

/// Counts in a map. It fails for the key "broken".
unsafe extern "C" fn increment(
    context: *mut c_void,
    key: *const c_char,
    window: u64,
    expires_at_ms: u64,
    count: *mut u64,
) -> i32 {
    // SAFETY: each test here passes a map, and the header says what the others are.
    let (counts, key, count) = unsafe { (&*context.cast::<Counts>(), CStr::from_ptr(key), &mut *count) };
    let key = key.to_str().expect("it is ASCII").to_owned();
    if key.ends_with(":broken") || expires_at_ms <= window * WINDOW_MS {
        return 7;
    }
    let mut counts = counts.lock().expect("no test panicked");
    let entry = counts.entry((key, window)).or_default();
    *entry += 1;
    *count = *entry;
    0
}

pub(crate) fn with_store(name: &'static str, store: Option<&'static str>, counts: &Counts) -> ratelimit_config {
    ratelimit_config {
        name: name.as_ptr().cast(),
        name_length: name.len(),
        store: store.map_or(ptr::null(), |store| store.as_ptr().cast()),
        store_length: store.map_or(0, str::len),
        increment: if store.is_none() { Some(increment) } else { None },
        increment_context: (&raw const *counts).cast_mut().cast(),
        ..config(&POLICY)
    }
}

/// Opens a limiter; returns the status and the field of the error.
pub(crate) fn open(config: &ratelimit_config) -> (ratelimit_status, &'static str, *mut ratelimit_limiter) {
    let mut limiter = null_mut();
    // SAFETY: each pointer is to what it says.
    let status = unsafe { ratelimit_new(config, &mut limiter) };
    (status, if status == RATELIMIT_OK { "" } else { field() }, limiter)
}

#[test]
fn a_function_of_the_caller_counts() {
    let counts = Counts::default();
    let (status, _, limiter) = open(&with_store("login", None, &counts));
    assert_eq!(status, RATELIMIT_OK, "{}", message());
    let ada = key(b"ada");
    let kinds = [0, 1, 59_999, 59_999, 60_000].map(|now_ms| check(limiter, &ada, now_ms).kind);
    assert_eq!(kinds, [0, 0, 0, 1, 0]);
    assert_eq!(counts.lock().expect("no test panicked").get(&("login:ada".to_owned(), 0)), Some(&4));
    let without = check(limiter, &key(b"broken"), 0);
    // SAFETY: each pointer is to what it says.
    unsafe {
        assert!(ratelimit_is_degraded(&without) && without.kind == 0);
        let (mut decision, mut number) = (UNTOUCHED, 7);
        assert_eq!(ratelimit_check(limiter, &ada, 2, 0, &mut decision), RATELIMIT_UNSUPPORTED);
        assert!(message().starts_with("this store counts single calls only, so cost must be 1; replace the increment"));
        assert_eq!(ratelimit_peek(limiter, &ada, 1, 0, &mut decision), RATELIMIT_UNSUPPORTED);
        assert_eq!(ratelimit_len(limiter, &mut number), RATELIMIT_UNSUPPORTED);
        assert_eq!((decision, number), (UNTOUCHED, 7));
    }
    free(limiter);
}

#[test]
fn a_zeroed_config_fails_open_only_with_an_increment_function() {
    let (folder, counts) = (tempfile::tempdir().expect("a directory"), Counts::default());
    let missing = keep(&format!("unix://{}/missing", folder.path().display()));
    for (store, kinds) in [(None, [0; 4]), (Some(missing), [0, 0, 0, 1])] {
        let config = ratelimit_config { on_store_error: 0, ..with_store("login", store, &counts) };
        let (status, _, limiter) = open(&config);
        assert_eq!(status, RATELIMIT_OK, "{}", message());
        assert_eq!([0; 4].map(|now_ms| check(limiter, &key(b"broken"), now_ms).kind), kinds, "{store:?}");
        free(limiter);
    }
}

#[test]
fn a_late_count_decides_an_asynchronous_call_but_an_overdue_function_is_not_started() {
    let (counts, (sender, answers)) = (Counts::default(), std::sync::mpsc::channel());
    let config = ratelimit_config { deadline_ms: 50, ..with_store("login", None, &counts) };
    let limiters = [(); 20].map(|()| open(&config).2);
    // The function needs this lock, so all of the library's 16 threads wait past the deadline.
    let held = counts.lock().expect("no test panicked");
    for (limiter, sender) in limiters.map(|limiter| (limiter, sender.clone())) {
        start(limiter, 0, move |(_, decision)| _ = sender.send(decision.expect("it is decided")));
    }
    std::thread::sleep(std::time::Duration::from_millis(60));
    drop(held);
    // SAFETY: the pointer is to a decision.
    let by_store = limiters.iter().filter(|_| !unsafe { ratelimit_is_degraded(&next(&answers)) }).count() as u64;
    limiters.into_iter().for_each(free);
    assert_eq!(by_store, counts.lock().expect("no test panicked").values().sum::<u64>());
    assert!(by_store <= 16, "{by_store}");
}

#[test]
fn a_blocking_call_gets_its_count_whatever_the_deadline() {
    let (counts, name) = (Counts::default(), "deadline_ms");
    let option =
        ratelimit_option { name: name.as_ptr().cast(), name_length: name.len(), value: c"0".as_ptr(), value_length: 1 };
    let (_, _, limiter) =
        open(&ratelimit_config { options: &option, option_count: 1, ..with_store("login", None, &counts) });
    assert_eq!([0; 4].map(|now_ms| check(limiter, &key(b"ada"), now_ms).kind), [0, 0, 0, 1]);
    assert_eq!(counts.lock().expect("no test panicked").values().sum::<u64>(), 4);
    free(limiter);
}

#[test]
fn a_store_that_cannot_be_used_is_refused() {
    let counts = Counts::default();
    let sliding = ratelimit_policy { algorithm: 3, ..POLICY[0] };
    let wrong_policy = ratelimit_config { policies: &sliding, ..with_store("login", None, &counts) };
    assert_eq!(open(&wrong_policy).0, RATELIMIT_UNSUPPORTED);
    let expected = "a store that only counts needs one fixed window, such as \"100/minute\"; \
        replace the increment function with a built-in store";
    assert_eq!(message(), expected);
    let no_name = ratelimit_config { name: ptr::null(), name_length: 0, ..with_store("", None, &counts) };
    assert_eq!(open(&no_name), (RATELIMIT_MALFORMED, "name", null_mut()));
    let unknown = with_store("login", Some("http://127.0.0.1"), &counts);
    assert_eq!(open(&unknown), (RATELIMIT_MALFORMED, "config.store", null_mut()), "{}", message());
    let both =
        ratelimit_config { increment: Some(increment), ..with_store("login", Some("redis://127.0.0.1"), &counts) };
    assert_eq!(open(&both), (RATELIMIT_MALFORMED, "config.store", null_mut()));
    assert_eq!(message(), "config has several of path, store, increment and cluster; set one of them");
}

fn silent_server() -> (std::net::TcpListener, &'static str) {
    let socket = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = keep(&format!("redis://{}", socket.local_addr().expect("it is bound")));
    (socket, address)
}

#[test]
fn a_server_that_does_not_answer_makes_decisions_degraded() {
    let (_socket, address) = silent_server();
    // 0 selects the default deadline.
    let (status, _, limiter) =
        open(&ratelimit_config { deadline_ms: 0, ..with_store("login", Some(address), &Counts::default()) });
    assert_eq!(status, RATELIMIT_OK, "{}", message());
    let decision = check(limiter, &key(b"ada"), RATELIMIT_NOW);
    // SAFETY: the pointer is to a decision.
    assert!(unsafe { ratelimit_is_degraded(&decision) } && decision.kind == 0);
    free(limiter);
}

/// An error is its status and message.
type Joined = Result<*mut ratelimit_cluster, (ratelimit_status, &'static str)>;

/// Joins a cluster of this test at a free port.
fn join(listen: &str, secret: &[u8]) -> Joined {
    join_with(listen, secret, &[], size_of::<ratelimit_cluster_config>())
}

#[test]
fn a_cluster_config_of_another_size_is_refused() {
    let (size, known) = (offset_of!(ratelimit_cluster_config, options), size_of::<ratelimit_cluster_config>());
    let (status, message) = join_with("127.0.0.1:0", &[], &[], size).unwrap_err();
    assert_eq!(status, RATELIMIT_CONFIG_SIZE);
    assert_eq!(message, format!("config.size is {size}, must be {known}, the size of a ratelimit_cluster_config"));
}

fn join_with(listen: &str, secret: &[u8], options: &[ratelimit_option], size: usize) -> Joined {
    let config = ratelimit_cluster_config {
        size,
        addresses: ptr::null(),
        addresses_length: 0,
        listen: listen.as_ptr().cast(),
        listen_length: listen.len(),
        name: ptr::null(),
        name_length: 0,
        secret: secret.as_ptr().cast(),
        secret_length: secret.len(),
        max_identities: 100,
        options: options.as_ptr(),
        option_count: options.len(),
    };
    let mut cluster = null_mut();
    // SAFETY: each pointer is to what it says.
    match unsafe { ratelimit_cluster_join(&config, &mut cluster) } {
        RATELIMIT_OK => Ok(cluster),
        status => Err((status, message())),
    }
}

#[test]
fn limiters_of_a_cluster_share_their_counts() {
    let cluster = join("127.0.0.1:0", &[]).expect("the port is free");
    let counts = Counts::default();
    let config = ratelimit_config { increment: None, cluster, ..with_store("login", None, &counts) };
    let limiters = [open(&config).2, open(&config).2];
    let kinds = [0, 1, 0, 1].map(|which: usize| check(limiters[which], &key(b"ada"), 0).kind);
    assert_eq!(kinds, [0, 0, 0, 1]);
    let mut in_order = false;
    // SAFETY: each pointer is to what it says.
    unsafe {
        assert_eq!(ratelimit_cluster_leave(cluster, 5_000, &mut in_order), RATELIMIT_OK);
        assert_eq!(ratelimit_cluster_free(cluster), RATELIMIT_OK);
        assert_eq!(ratelimit_cluster_free(null_mut()), RATELIMIT_OK);
        assert_eq!(ratelimit_cluster_leave(null_mut(), 0, null_mut()), RATELIMIT_NULL_POINTER);
    }
    limiters.into_iter().for_each(free);
}

/// Frees the limiter afterwards.
fn caps_keys(limiter: *mut ratelimit_limiter) -> bool {
    let mut has_cap = false;
    // SAFETY: each pointer is to what it says.
    assert_eq!(unsafe { ratelimit_caps_keys(limiter, &mut has_cap) }, RATELIMIT_OK);
    free(limiter);
    has_cap
}

#[test]
fn memory_and_a_cluster_cap_their_keys_and_a_server_or_a_function_does_not() {
    let (counts, (_socket, redis)) = (Counts::default(), silent_server());
    let in_store = |store| caps_keys(open(&with_store("capped", store, &counts)).2);
    assert!(caps_keys(limiter("1/day")) && in_store(Some("memory://")));
    assert!(!in_store(Some(redis)) && !in_store(None));
    let cluster = join("127.0.0.1:0", &[]).expect("the port is free");
    assert!(caps_keys(open(&ratelimit_config { increment: None, cluster, ..with_store("capped", None, &counts) }).2));
    // SAFETY: it is a cluster.
    assert_eq!(unsafe { ratelimit_cluster_free(cluster) }, RATELIMIT_OK);
}

#[test]
fn a_cluster_beyond_this_machine_needs_a_secret() {
    let (status, says) = join("0.0.0.0:0", &[]).expect_err("everybody could join");
    assert!(status == RATELIMIT_MALFORMED && says.contains("set a secret of at least 32 random bytes"), "{says}");
    assert_eq!(join("127.0.0.1:0", b"short").expect_err("it can be guessed").0, RATELIMIT_MALFORMED);
}

#[test]
fn a_cluster_takes_options_by_name() {
    let join =
        |name, value| join_with("127.0.0.1:0", &[], &[option(name, value)], size_of::<ratelimit_cluster_config>());
    assert_eq!(join("insecure", "yes"), Err((RATELIMIT_MALFORMED, "insecure is \"yes\"; write true or false")));
    assert!(join("secret", "short").expect_err("it can be guessed").1.contains("32"));
    // SAFETY: it is a cluster.
    assert_eq!(unsafe { ratelimit_cluster_free(join("name", "shop").unwrap()) }, RATELIMIT_OK);
}

#[test]
fn a_started_wait_counts_with_the_function_of_the_caller() {
    let counts = Counts::default();
    let limiter = open(&with_store("login", None, &counts)).2;
    let (sender, answers) = std::sync::mpsc::channel();
    start(limiter, RATELIMIT_FOREVER, move |answer| sender.send(answer).unwrap());
    let decision = next(&answers).1.expect("a decision");
    assert_eq!((decision.kind, decision.remaining, decision.reserved), (0, 2, 0));
    free(limiter);
    assert_eq!(counts.lock().unwrap().values().sum::<u64>(), 1);
}

#[test]
fn the_function_of_a_wait_can_ask_a_server() {
    let (_socket, address) = silent_server();
    let (limiter, (sender, answers)) = (limiter("1/day"), std::sync::mpsc::channel());
    let remote =
        open(&ratelimit_config { deadline_ms: 20, ..with_store("inside", Some(address), &Counts::default()) }).2;
    start(limiter, 0, move |_| sender.send(check(remote, &key(b"ada"), RATELIMIT_NOW)).unwrap());
    // SAFETY: the pointer is to a decision.
    assert!(unsafe { ratelimit_is_degraded(&next(&answers)) });
    [limiter, remote].into_iter().for_each(free);
}

fn open_strings(strings: [&str; 3]) -> Result<*mut ratelimit_limiter, (ratelimit_status, &'static str)> {
    let [text, name, store] = strings.map(|string| (string.as_ptr().cast(), string.len()));
    let mut limiter = null_mut();
    // SAFETY: each string is as long as it says.
    match unsafe { ratelimit_open(text.0, text.1, name.0, name.1, store.0, store.1, &mut limiter) } {
        RATELIMIT_OK => Ok(limiter),
        status => Err((status, message())),
    }
}

#[test]
fn limiters_that_are_opened_with_equal_strings_share_their_counters() {
    for (name, remaining) in [("opened", 4), ("opened", 3), ("opened too", 4)] {
        let limiter = open_strings(["sliding 5/day", name, "memory://"]).expect("the strings are valid");
        assert_eq!(check(limiter, &key(b"ada"), RATELIMIT_NOW).remaining, remaining);
        free(limiter);
    }
}

#[test]
fn opening_names_the_string_that_is_wrong() {
    for (strings, status, start) in [
        (["5/fortnight", "a", "memory://"], RATELIMIT_POLICY_SYNTAX, ""),
        (["5/day", "", "memory://"], RATELIMIT_MALFORMED, "name "),
        (["5/day", "a\0", "memory://"], RATELIMIT_MALFORMED, "name must be UTF-8"),
        (["5/day", "a", ""], RATELIMIT_MALFORMED, "store is empty; write memory://"),
        (["5/day", "a", "cache:6379"], RATELIMIT_MALFORMED, "store has no scheme; write memory://"),
    ] {
        let error = open_strings(strings).expect_err("a string is wrong");
        assert!(error.0 == status && error.1.starts_with(start), "{strings:?}: {error:?}");
    }
}
