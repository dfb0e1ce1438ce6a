//! Limiters in a folder, which several processes share.

#![allow(clippy::unwrap_used, reason = "helpers of tests may do it too")]

use crate::{UNTOUCHED, check, field, free, key, message};
use ratelimit::ratelimit_status::*;
use ratelimit::*;
use std::ffi::{CStr, c_char, c_void};
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::ptr::{null, null_mut};
use std::sync::Mutex;

const POLICY: ratelimit_policy = ratelimit_policy { algorithm: 1, limit: 10, window_ms: 60_000, refill: 0 };

/// Where the file has its number of slots: see `docs/internals/host-file.md`.
const SLOTS_AT: u64 = 324;

pub(crate) fn config(path: &str, name: &str) -> ratelimit_config {
    ratelimit_config {
        size: size_of::<ratelimit_config>(),
        policies: &POLICY,
        policy_count: 1,
        max_identities: 100,
        clock: None,
        clock_context: null_mut(),
        warning: None,
        warning_context: null_mut(),
        path: path.as_ptr().cast(),
        path_length: path.len(),
        name: name.as_ptr().cast(),
        name_length: name.len(),
        on_store_error: 0,
        deadline_ms: 0,
        store: null(),
        store_length: 0,
        increment: None,
        increment_context: null_mut(),
        refusal_memory_ms: 0,
        cluster: null(),
        options: null(),
        option_count: 0,
    }
}

pub(crate) fn open(config: &ratelimit_config) -> *mut ratelimit_limiter {
    let mut limiter = null_mut();
    // SAFETY: each pointer is to what it says.
    assert_eq!(unsafe { ratelimit_new(config, &mut limiter) }, RATELIMIT_OK, "{}", message());
    limiter
}

/// Opens a limiter that cannot be opened; returns the reason.
fn refuse(config: &ratelimit_config) -> (ratelimit_status, &'static str, &'static str) {
    let untouched = std::ptr::without_provenance_mut(64);
    let mut limiter = untouched;
    // SAFETY: each pointer is to what it says.
    let status = unsafe { ratelimit_new(config, &mut limiter) };
    assert_eq!(limiter, untouched, "the answer was written over");
    (status, field(), message())
}

fn is_degraded(decision: &ratelimit_decision) -> bool {
    // SAFETY: the pointer is to a decision.
    unsafe { ratelimit_is_degraded(decision) }
}

/// Returns the path of the only file in a folder.
fn file(folder: &Path) -> PathBuf {
    let mut files = fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
    files.find(|path| path.extension().is_some_and(|extension| extension == "limits")).expect("the limiter has a file")
}

/// Makes the only file in a folder claim more slots than it has, so that no call can use it.
pub(crate) fn damage(folder: &Path) {
    File::options().write(true).open(file(folder)).unwrap().write_all_at(&u32::MAX.to_le_bytes(), SLOTS_AT).unwrap();
}

#[test]
fn limiters_of_one_name_share_the_counts_in_every_call() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("limits");
    let path = path.to_str().unwrap();
    // A fixed window could end during the test.
    let sliding = ratelimit_policy { algorithm: 3, ..POLICY };
    let [one, two, other] =
        ["login", "login", "api"].map(|name| open(&ratelimit_config { policies: &sliding, ..config(path, name) }));
    let ada = key(b"ada");
    for now_ms in [RATELIMIT_NOW, u64::from(u32::MAX) * 1000] {
        let (mut decisions, mut left, mut number, mut had_row) = ([UNTOUCHED; 3], 0, 0, false);
        let first = check(one, &ada, now_ms);
        assert_eq!((first.kind, first.limit, first.remaining, first.reserved), (0, 10, 9, 0));
        let keys = [ada; 3];
        // SAFETY: each pointer is to what it says.
        unsafe {
            assert_eq!(ratelimit_check_many(two, keys.as_ptr(), 3, 2, now_ms, decisions.as_mut_ptr()), RATELIMIT_OK);
            assert_eq!(decisions.map(|decision| decision.remaining), [7, 5, 3]);
            assert_eq!(ratelimit_peek(one, &ada, 4, now_ms, &mut decisions[0]), RATELIMIT_OK);
            assert_eq!((decisions[0].kind, decisions[0].remaining), (1, 3));
            assert_eq!(ratelimit_refund(one, &ada, &decisions[1], now_ms, &mut left), RATELIMIT_OK);
            assert_eq!(left, 2);
            assert_eq!(ratelimit_remaining(two, &ada, now_ms, &mut left), RATELIMIT_OK);
            assert_eq!(left, 5);
            assert_eq!(ratelimit_sweep(one, now_ms, &mut number), RATELIMIT_OK);
            assert_eq!((number, ratelimit_len(two, &mut number), number), (0, RATELIMIT_OK, 1));
            assert_eq!(ratelimit_reset(two, &ada, &mut had_row), RATELIMIT_OK);
            assert_eq!((had_row, check(one, &ada, now_ms).remaining), (true, 9));
            assert_eq!(ratelimit_clear(two), RATELIMIT_OK);
            assert_eq!(ratelimit_remaining(one, &ada, now_ms, &mut left), RATELIMIT_OK);
            assert_eq!(left, 10);
        }
    }
    assert_eq!(check(other, &ada, RATELIMIT_NOW).remaining, 9, "another name has counts of its own");
    let mut stats = ratelimit_stats_t { allowed: 0, denied: 0, saturated: 0, exceeds_limit: 0 };
    // SAFETY: each pointer is to what it says.
    assert_eq!(unsafe { ratelimit_stats(one, &mut stats) }, RATELIMIT_OK);
    assert_eq!((stats.allowed, stats.denied), (4, 0), "each limiter counts its own decisions");
    [one, two, other].into_iter().for_each(free);
}

#[test]
fn a_clock_of_the_caller_is_used() {
    unsafe extern "C" fn clock(_: *mut c_void) -> u64 {
        59_999
    }
    let folder = tempfile::tempdir().unwrap();
    let limiter = open(&ratelimit_config { clock: Some(clock), ..config(folder.path().to_str().unwrap(), "login") });
    let decision = check(limiter, &key(b"ada"), RATELIMIT_NOW);
    assert_eq!((decision.at_ms, decision.reset_after_ms), (59_999, 1));
    free(limiter);
}

#[test]
fn a_limiter_that_cannot_be_opened_says_why() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().to_str().unwrap();
    let good = config(path, "login");
    let no_name = "name is empty; each shared limit needs a name of its own";
    let missing = ratelimit_config { name: null(), name_length: 0, ..good };
    assert_eq!(refuse(&missing), (RATELIMIT_MALFORMED, "name", no_name));
    let no_path = ratelimit_config { path: null(), path_length: 0, ..good };
    assert_eq!(refuse(&no_path), (RATELIMIT_NULL_POINTER, "config.path", "config.path is NULL"));
    let rule = "config.path must be UTF-8 text, not empty and without a NUL";
    for path in ["", "/run/limits\0"] {
        assert_eq!(refuse(&config(path, "login")), (RATELIMIT_MALFORMED, "config.path", rule));
    }
    assert_eq!(refuse(&config(path, "login\0")).1, "config.name");
    let unknown = ratelimit_config { on_store_error: 4, ..good };
    let rule = "config.on_store_error is 4, must be a ratelimit_on_store_error, 0 to 3";
    assert_eq!(refuse(&unknown), (RATELIMIT_UNKNOWN_VALUE, "config.on_store_error", rule));
    assert_eq!(refuse(&ratelimit_config { max_identities: 0, ..good }).0, RATELIMIT_OUT_OF_RANGE);
    assert_eq!(refuse(&ratelimit_config { policy_count: 0, ..good }).0, RATELIMIT_POLICY_COUNT);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0, "a wrong config has made a file");

    let absent = format!("{path}/missing/limits");
    let (status, field, says) = refuse(&config(&absent, "login"));
    assert_eq!((status, field), (RATELIMIT_FILE_ERROR, "path"));
    assert!(says.starts_with(&format!("cannot create the folder {absent}: No such file")), "{says}");
}

#[test]
fn a_file_of_another_program_or_machine_is_refused_and_unchanged() {
    let folder = tempfile::tempdir().unwrap();
    let config = config(folder.path().to_str().unwrap(), "login");
    free(open(&config));
    let file = file(folder.path());
    let good = fs::read(&file).unwrap();
    for (at, bytes, status) in [(0, b"SQLi", RATELIMIT_FOREIGN_FILE), (8, &[3, 0, 0, 0], RATELIMIT_NEWER_VERSION)] {
        let mut content = good.clone();
        content[at..at + 4].copy_from_slice(bytes);
        fs::write(&file, &content).unwrap();
        let (is, _, says) = refuse(&config);
        assert!(is == status && says.contains(file.to_str().unwrap()), "{is:?}: {says}");
        assert!(fs::read(&file).unwrap() == content, "the file was changed");
    }
    fs::write(&file, good).unwrap();
    let limiter = open(&config);
    // As if another machine had the file open.
    File::options().write(true).open(&file).unwrap().write_all_at(&[1, 2, 3, 4], 48).unwrap();
    let (status, _, says) = refuse(&config);
    assert!(status == RATELIMIT_FILE_IN_USE && says.contains("another machine"), "{status:?}: {says}");
    free(limiter);
}

#[test]
fn a_limiter_in_a_folder_is_not_saved_or_restored() {
    let folder = tempfile::tempdir().unwrap();
    let limiter = open(&config(folder.path().to_str().unwrap(), "login"));
    let mut length = 7;
    // SAFETY: each pointer is to what it says.
    let statuses = unsafe {
        [
            ratelimit_save(limiter, null_mut(), 0, &mut length),
            ratelimit_restore(limiter, null(), 0, RATELIMIT_NOW, null_mut()),
        ]
    };
    assert_eq!((statuses, length), ([RATELIMIT_UNSUPPORTED; 2], 7));
    let says = "limiter has config.path or another store, which keeps the state, so it cannot be saved or restored";
    assert_eq!((message(), field()), (says, "limiter"));
    free(limiter);
}

type Warnings = Mutex<Vec<(i32, String)>>;

unsafe extern "C" fn warn(context: *mut c_void, warning: i32, message: *const c_char) {
    // SAFETY: the limiter here has such a context, and the library's messages end in a NUL.
    let (warnings, message) = unsafe { (&*context.cast::<Warnings>(), CStr::from_ptr(message)) };
    warnings.lock().unwrap().push((warning, message.to_str().unwrap().to_owned()));
}

#[test]
fn a_decision_without_the_file_is_degraded_and_follows_on_store_error() {
    let folder = tempfile::tempdir().unwrap();
    let warnings = Warnings::default();
    let warning_context = (&raw const warnings).cast_mut().cast();
    let config = config(folder.path().to_str().unwrap(), "login");
    let with = |on_store_error: ratelimit_on_store_error| {
        open(&ratelimit_config {
            on_store_error: on_store_error as i32,
            warning: Some(warn),
            warning_context,
            ..config
        })
    };
    let limiters = [
        with(ratelimit_on_store_error::RATELIMIT_ON_STORE_ERROR_ALLOW),
        with(ratelimit_on_store_error::RATELIMIT_ON_STORE_ERROR_DENY),
        with(ratelimit_on_store_error::RATELIMIT_ON_STORE_ERROR_LOCAL),
    ];
    let ada = key(b"ada");
    assert!(!is_degraded(&check(limiters[0], &ada, 0)) && warnings.lock().unwrap().is_empty());

    // The file says that it has more slots than it has, so no call can use it.
    let file = File::options().read(true).write(true).open(file(folder.path())).unwrap();
    let mut slots = [0; 4];
    file.read_exact_at(&mut slots, SLOTS_AT).unwrap();
    file.write_all_at(&u32::MAX.to_le_bytes(), SLOTS_AT).unwrap();
    let decisions = limiters.map(|limiter| check(limiter, &ada, 0));
    assert!(decisions.iter().all(is_degraded), "{decisions:?}");
    assert_eq!(decisions.map(|decision| (decision.kind, decision.remaining)), [(0, 0), (1, 0), (0, 9)]);
    let mut refunded = [7; 3];
    for ((limiter, decision), refunded) in limiters.iter().zip(&decisions).zip(&mut refunded) {
        // SAFETY: each pointer is to what it says.
        assert_eq!(unsafe { ratelimit_refund(*limiter, &ada, decision, 0, refunded) }, RATELIMIT_OK);
    }
    assert_eq!(refunded, [0, 0, 1], "permits go back to where they were taken");
    let warned = std::mem::take(&mut *warnings.lock().unwrap());
    let answers = ["calls are allowed", "calls are denied", "this process counts alone"];
    assert_eq!(warned.len(), 3, "{warned:?}");
    for ((warning, message), answer) in warned.iter().zip(answers) {
        assert!(*warning == 2 && message.contains(answer), "{message}");
    }

    file.write_all_at(&slots, SLOTS_AT).unwrap();
    let decisions = limiters.map(|limiter| check(limiter, &ada, 0));
    assert_eq!(
        decisions.map(|decision| (is_degraded(&decision), decision.remaining)),
        [(false, 8), (false, 7), (false, 6)]
    );
    // SAFETY: NULL is allowed.
    assert!(!unsafe { ratelimit_is_degraded(null()) });
    limiters.into_iter().for_each(free);
}

#[test]
fn a_changed_limit_is_reported_to_the_limiters_callback() {
    let (folder, warnings) = (tempfile::tempdir().unwrap(), Warnings::default());
    let warning_context = (&raw const warnings).cast_mut().cast();
    let config =
        ratelimit_config { warning: Some(warn), warning_context, ..config(folder.path().to_str().unwrap(), "edit") };
    for limit in [10, 20] {
        let policy = ratelimit_policy { limit, window_ms: 86_400_000, ..POLICY };
        let limiter = open(&ratelimit_config { policies: &policy, ..config });
        check(limiter, &key(b"ada"), 0);
        free(limiter);
    }
    let (warning, message) = warnings.lock().unwrap().pop().unwrap();
    assert!(warning == 2 && message.contains("was used with \"fixed 10/day\""), "{message}");
}

#[test]
fn a_full_limiter_warns_its_own_callback_before_the_call_returns() {
    let folder = tempfile::tempdir().unwrap();
    let warnings = Warnings::default();
    let warning_context = (&raw const warnings).cast_mut().cast();
    let config = config(folder.path().to_str().unwrap(), "full");
    let in_file = ratelimit_config { max_identities: 1, warning: Some(warn), warning_context, ..config };
    let in_memory = ratelimit_config { path: null(), path_length: 0, name: null(), name_length: 0, ..in_file };
    for (config, is_part) in [(in_file, false), (in_memory, false), (in_memory, true)] {
        let (limiter, bob, mut decision) = (open(&config), key(b"bob"), UNTOUCHED);
        check(limiter, &key(b"ada"), 0);
        if is_part {
            let request = ratelimit_request { limiter, key: bob, cost: 1 };
            // SAFETY: each pointer is to what it says.
            assert_eq!(unsafe { ratelimit_check_all(&request, 1, 0, &mut decision, &mut 0) }, RATELIMIT_OK);
        } else {
            check(limiter, &bob, 0);
        }
        let warned = std::mem::take(&mut *warnings.lock().unwrap());
        assert!(matches!(&warned[..], [(2, text)] if text.contains("is full")), "{warned:?}");
        free(limiter);
    }
}
