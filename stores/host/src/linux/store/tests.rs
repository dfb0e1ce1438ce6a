//! What an operation reports if it does not get the lock.

use super::Store;
use crate::linux::lock_wait::LockWait;
use ratelimit_core::driver::Failure;
use ratelimit_core::{Policy, Records};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

fn open(folder: &Path) -> Store {
    let records = Records::new(&Policy::parse_stack("5/minute").expect("it is a limit")).expect("it is in range");
    Store::open(folder, "test", records, 10, &ratelimit_shared::default_settings()).expect("the folder can be used")
}

/// Opens a file and asks it, while another thread has its lock and does `work` again and again.
fn ask_while_locked(wait: Duration, work: impl Fn(&Store)) -> Result<u64, Failure> {
    let folder = tempfile::tempdir().expect("there is a temporary folder");
    let (owner, began) = (open(folder.path()), Instant::now());
    let _locked = owner.map.lock(&mut LockWait::new(Duration::ZERO)).expect("the lock is free");
    let asking = thread::spawn(move || open(folder.path()).len(wait));
    while !asking.is_finished() {
        work(&owner);
        thread::sleep(Duration::from_millis(1));
    }
    assert!(began.elapsed() >= wait);
    asking.join().expect("the file opens without its lock")
}

/// A thread that is held up changes the answer, so on a busy machine it takes several attempts.
#[test]
fn an_owner_that_does_nothing_is_silent_and_one_at_work_is_busy() {
    let wait = Duration::from_millis(30);
    assert!(matches!(ask_while_locked(Duration::ZERO, |_| ()), Err(Failure::Silence(_))));
    assert!((0..20).any(|_| matches!(ask_while_locked(wait, |_| ()), Err(Failure::Silence(_)))));
    let busy = Err(Failure::Busy("other calls had the lock until the deadline".into()));
    assert!((0..20).any(|_| ask_while_locked(wait, |owner| owner.map.count_turn()) == busy));
}

#[test]
fn another_owner_and_a_late_waking_are_each_a_sign_of_a_busy_file() {
    for (later_owner, held_up_ms, says) in [(8, 0, "other calls"), (7, 150, "held up")] {
        let failure = |_| {
            let mut lock_wait = LockWait::new(Duration::from_millis(50));
            let early = (0..101).find_map(|_| lock_wait.pause(7).err());
            thread::sleep(Duration::from_millis(held_up_ms));
            early.or_else(|| (0..).find_map(|_| lock_wait.pause(later_owner).err()))
        };
        assert!(
            (0..20).map(failure).any(|failure| matches!(failure, Some(Failure::Busy(cause)) if cause.contains(says)))
        );
    }
}

/// Otherwise calls would pass uncounted after a stop, until one of them happens to find the lock free.
#[test]
fn a_single_try_notices_that_the_silent_owner_has_gone_on() {
    let folder = tempfile::tempdir().expect("there is a temporary folder");
    let store = open(folder.path());
    let lock = || store.map.lock(&mut LockWait::new(Duration::ZERO)).expect("the lock is free");
    let is_busy = || store.len(Duration::ZERO).expect_err("the lock is taken").is_busy();
    let locked = lock();
    assert!(!is_busy() && !is_busy());
    drop(locked);
    let _again = lock();
    assert!(is_busy());
}

#[test]
fn a_new_call_gives_way_to_one_that_has_waited_long() {
    let folder = tempfile::tempdir().expect("there is a temporary folder");
    let store = open(folder.path());
    let locked = store.map.lock(&mut LockWait::new(Duration::ZERO)).expect("the lock is free");
    assert!(store.len(Duration::from_millis(20)).is_err());
    drop(locked);
    let pauses = || {
        let began = Instant::now();
        assert!(store.len(Duration::from_secs(1)).is_ok());
        began.elapsed() >= Duration::from_millis(2)
    };
    assert!(pauses());
    assert!(!(0..100).all(|_| pauses()), "calls give way to one that has left");
}

#[test]
fn a_refund_reserves_the_most_that_a_record_can_grow() {
    let largest = Policy::token_bucket(1 << 21, 1, Duration::from_millis(1 << 31));
    let records = Records::new(&vec![largest; 4]).expect("it is in range");
    let taken = records.decide(&mut Vec::new(), 0, 1, true).expect("the record is new");
    // Version 1, the key's time, and four empty buckets.
    let stored = [1, 0, 0, 0, 0, 0];
    let mut record = stored.to_vec();
    assert_eq!(records.refund(&mut record, &taken, 0), Ok(1));
    assert_eq!(record.len(), stored.len() + super::REFUND_BYTES);
}
