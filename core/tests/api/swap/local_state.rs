//! The test helpers cannot empty the table, but they clear what the process remembers of it.

use super::world::{Process, RULES, SETUP, Setup, done, sleeps, try_acquire};
use ratelimit_core::driver::{OnFailure, Operation};
use ratelimit_core::{AsKey, DecidedBy, Decision};

const ONCE: Setup<'static> = Setup { limits: "sliding 1/hour", ..SETUP };

fn start_next_test(process: &Process) {
    process.database.rows.lock().unwrap().clear();
    process.handle.clear_local_state();
}

fn check_without_database(process: &Process) -> Decision {
    let mut check = process.check("ada");
    if !process.invocations().is_empty() {
        process.reply(0, Err("forbidden".into()));
    }
    done(&mut check)
}

#[test]
fn cached_denials_and_lockouts_are_forgotten() {
    for lockout_ms in [None, Some(60_000)] {
        let process = Process::new(Setup { lockout_ms, ..ONCE });
        for _ in 0..2 {
            assert_eq!([(); 3].map(|()| process.checked("ada").is_allowed()), [true, false, false]);
            start_next_test(&process);
        }
        assert!(check_without_database(&process).is_allowed());
    }
}

#[test]
fn the_fallback_is_emptied() {
    let process = Process::new(ONCE);
    for _ in 0..2 {
        assert_eq!([(); 2].map(|()| check_without_database(&process).is_allowed()), [true, false]);
        start_next_test(&process);
    }
}

#[test]
fn the_circuit_breaker_closes() {
    for on_failure in RULES {
        let process = Process::new(Setup { on_failure, ..ONCE });
        for _ in 0..6 {
            let _ = check_without_database(&process);
        }
        assert!(process.checked("ada").degraded);
        start_next_test(&process);
        assert_eq!(process.checked("ada").decided_by, DecidedBy::Store);
    }
}

#[test]
fn a_block_is_not_resent_whether_it_fails_before_or_after() {
    for fails_before in [true, false] {
        let process = Process::new(ONCE);
        let mut block = process.start(Operation::Block { key: "ada".as_key(), for_ms: 60_000 });
        if !fails_before {
            start_next_test(&process);
        }
        process.reply(0, Err("forbidden".into()));
        let _ = done(&mut block);
        if fails_before {
            start_next_test(&process);
        }
        assert!(process.checked("bob").is_allowed());
        process.drain();
        assert!(process.checked("ada").is_allowed());
    }
}

#[test]
fn a_lease_that_was_never_released_frees_its_place() {
    let (process, places) = Process::with_places(OnFailure::Local);
    let _forgotten = process.finish(&mut try_acquire(&places)).unwrap();
    start_next_test(&process);
    let mut acquire = try_acquire(&places);
    sleeps(&mut acquire);
    assert!(process.finish(&mut acquire).is_ok());
}

#[test]
fn an_emptied_table_does_not_look_like_lost_writes() {
    let process = Process::new(ONCE);
    for _ in 0..20 {
        assert!(process.checked("ada").is_allowed());
        start_next_test(&process);
    }
    assert_eq!(process.warned("loses its writes"), 0);
}
