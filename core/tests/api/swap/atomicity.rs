//! `ready` races two swaps, to find one that reads and then writes.

use super::world::{DEADLINE_MS, Database, Output, Process, SETUP, Setup, done, sleeps};
use ratelimit_core::driver::{Call, CallError, Step};
use std::task::Waker;
use std::time::Duration;

const RACES: usize = 8;
const TIMEOUT: Duration = Duration::from_secs(5);

type Ready = Call<Result<(), CallError>>;

fn is_racing(process: &Process) -> bool {
    process.invocations().iter().filter(|function| function.write.is_some()).count() == 2
}

/// Answers functions correctly until two swaps are in flight.
fn reach_race(process: &Process, ready: &mut Ready) {
    sleeps(ready);
    while !is_racing(process) {
        process.answer(0);
        sleeps(ready);
    }
}

/// Both swaps compare before either one writes.
fn interleave(process: &Process) {
    let read = process.database.rows.lock().unwrap().clone();
    for _ in 0..2 {
        process.database.rows.lock().unwrap().clone_from(&read);
        process.answer(0);
    }
}

/// How a race of atomic swaps can end: either one wins, and either can fail before or after its write.
const HARMLESS: [fn(&Process); 5] = [
    |process| process.answer(0),
    |process| process.answer(1),
    |process| process.reply(0, Err("deadlock".into())),
    |process| {
        process.reply(0, Err("deadlock".into()));
        process.reply(0, Err("deadlock".into()));
    },
    |process| {
        assert!(matches!(process.execute(1), Output::Swapped(true)));
        process.reply(1, Err("connection lost".into()));
    },
];

fn ready_after(process: &Process, races: usize, end_race: fn(&Process)) -> Ready {
    let mut ready = process.handle.start_ready(Some(TIMEOUT));
    for _ in 0..races {
        reach_race(process, &mut ready);
        end_race(process);
    }
    ready
}

#[test]
fn one_overlap_in_any_race_fails_ready_each_time_it_is_called() {
    let process = Process::new(SETUP);
    for end_race in HARMLESS {
        for races in 0..RACES {
            let mut ready = ready_after(&process, races, end_race);
            reach_race(&process, &mut ready);
            interleave(&process);
            let Step::Done(Err(CallError::NotReady(error))) = ready.poll(Waker::noop()) else { panic!("it passes") };
            assert!(error.contains("is not ready: swap must be atomic"), "{error}");
        }
    }
}

#[test]
fn atomic_swaps_pass_however_their_races_end() {
    for end_race in HARMLESS {
        let process = Process::new(SETUP);
        process.finish(&mut ready_after(&process, RACES, end_race));
    }
}

#[test]
fn functions_that_stay_broken_after_the_races_are_not_ready() {
    // Each race makes three calls if they fail.
    for (mut errors, is_ready) in [(3 * RACES, true), (usize::MAX, false)] {
        let process = Process::new(SETUP);
        let mut ready = process.handle.start_ready(Some(Duration::ZERO));
        reach_race(&process, &mut ready);
        let result = loop {
            if errors > 0 {
                errors -= 1;
                process.reply(0, Err("the connection is closed".into()));
            } else {
                process.answer(0);
            }
            if let Step::Done(result) = ready.poll(Waker::noop()) {
                break result;
            }
        };
        assert_eq!(result.is_ok(), is_ready, "{result:?}");
    }
}

#[test]
fn the_races_of_short_calls_add_up() {
    let process = Process::new(SETUP);
    for _ in 0..2 {
        let mut ready = ready_after(&process, RACES / 2, HARMLESS[0]);
        reach_race(&process, &mut ready);
        process.database.advance(5_000);
        done(&mut ready);
        process.drain();
    }
    let mut ready = process.handle.start_ready(Some(TIMEOUT));
    while !matches!(ready.poll(Waker::noop()), Step::Done(_)) {
        assert!(!is_racing(&process));
        process.answer(0);
    }
}

#[test]
fn functions_that_must_not_overlap_are_not_raced() {
    let process = Process::new(Setup { max_concurrency: 1, ..SETUP });
    let mut ready = process.handle.start_ready(Some(TIMEOUT));
    loop {
        if let Step::Done(result) = ready.poll(Waker::noop()) {
            return result.unwrap();
        }
        assert_eq!(process.invocations().len(), 1);
        process.answer(0);
    }
}

#[test]
fn a_race_that_hangs_is_inconclusive_and_the_next_call_repeats_it() {
    let process = Process::new(SETUP);
    for (timeout, wait_ms) in [(Some(Duration::ZERO), DEADLINE_MS), (Some(TIMEOUT), 5_000), (None, 10_000)] {
        let mut ready = process.handle.start_ready(timeout);
        reach_race(&process, &mut ready);
        assert_eq!(sleeps(&mut ready), Some(wait_ms));
        process.database.advance(wait_ms);
        done(&mut ready);
        process.drain();
    }
}

#[test]
fn a_distant_database_passes_within_the_timeout() {
    // The steps before the races take 11 round trips.
    for round_trip_ms in [100, 250, 400, 450] {
        let process = Process::new(SETUP);
        let (mut ready, mut elapsed_ms) = (process.handle.start_ready(Some(TIMEOUT)), 0);
        loop {
            if let Step::Done(result) = ready.poll(Waker::noop()) {
                break result.unwrap();
            }
            assert!(elapsed_ms < 5_000);
            process.database.advance(round_trip_ms);
            elapsed_ms += round_trip_ms;
            for _ in process.invocations() {
                process.answer(0);
            }
        }
    }
}

#[test]
fn processes_that_start_together_do_not_disturb_each_other() {
    let database = Database::new();
    let processes = [(); 4].map(|()| Process::on(&database, SETUP));
    let mut calls = processes.each_ref().map(|process| process.handle.start_ready(Some(TIMEOUT)));
    for _ in 0..RACES {
        for (process, ready) in processes.iter().zip(&mut calls) {
            reach_race(process, ready);
        }
        for process in &processes {
            let won = process.execute(0);
            assert!(matches!(won, Output::Swapped(true)));
            process.reply(0, Ok(won));
        }
    }
    for (process, ready) in processes.iter().zip(&mut calls) {
        process.finish(ready);
    }
}
