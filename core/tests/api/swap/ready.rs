//! `ready` tests the user's functions.

use super::world::{Output, Process, SETUP, sleeps};
use ratelimit_core::driver::{Call, CallError, Step};
use std::task::Waker;
use std::time::Duration;

/// For each step: a result that breaks its promise, and the start of that promise.
fn broken_steps() -> [(Output, &'static str); 7] {
    [
        (Output::Loaded(Some(String::new())), "load must return no value for a missing key"),
        (Output::Swapped(false), "swap must create a missing key"),
        (Output::Loaded(Some("ab".repeat(100))), "a swapped value must be committed, complete, and kept"),
        (Output::Swapped(true), "swap without an old value must return false if the key exists"),
        (Output::Swapped(true), "swap must return false if the value is not the old one"),
        (Output::Swapped(false), "swap must replace a value that is the old one"),
        (Output::Loaded(Some("ab".repeat(8_192))), "load must return the latest value"),
    ]
}

/// Starts `ready`, and answers its first steps correctly.
fn ready_at(process: &Process, step: usize, timeout: Duration) -> Call<Result<(), CallError>> {
    let mut call = process.handle.start_ready(Some(timeout));
    sleeps(&mut call);
    for _ in 0..step {
        process.answer(0);
        sleeps(&mut call);
    }
    call
}

#[track_caller]
fn error_of(mut call: Call<Result<(), CallError>>) -> String {
    let Step::Done(Err(CallError::NotReady(text))) = call.poll(Waker::noop()) else { panic!("it has not failed") };
    text
}

#[test]
fn a_wrong_result_names_its_promise_without_waiting_for_the_timeout() {
    for (step, (output, promise)) in broken_steps().into_iter().enumerate() {
        let process = Process::new(SETUP);
        let call = ready_at(&process, step, Duration::from_secs(60));
        process.reply(0, Ok(output));
        let error = error_of(call);
        assert!(error.contains(&format!("(your own database) is not ready: {promise}")), "{error}");
    }
}

#[test]
fn an_error_is_reported_with_the_promise_of_its_step() {
    for (step, (_, promise)) in broken_steps().into_iter().enumerate() {
        let process = Process::new(SETUP);
        let call = ready_at(&process, step, Duration::ZERO);
        process.reply(0, Err("no such table".into()));
        let error = error_of(call);
        assert!(
            error.contains(&format!("is not ready: no such table (during the test of this rule: {promise}")),
            "{error}"
        );
    }
}

#[test]
fn the_functions_are_verified_until_they_pass_once() {
    let process = Process::new(SETUP);
    let test_keys = || {
        Vec::from_iter(
            process.database.rows.lock().unwrap().keys().filter(|key| key.starts_with("rl1:ready:")).map(String::len),
        )
    };
    let failed = ready_at(&process, 6, Duration::ZERO);
    process.reply(0, Ok(Output::Loaded(None)));
    error_of(failed);
    for _ in 0..2 {
        process.finish(&mut process.handle.start_ready(Some(Duration::ZERO)));
        assert_eq!(test_keys(), [187, 187, 187]);
    }
    // Only the winner of the last race is not empty.
    assert_eq!(Vec::from_iter(process.database.values().into_iter().filter(|value| value != "00")), ["0701"]);
    process.drain();
}

#[test]
fn an_error_does_not_quote_the_long_value() {
    let process = Process::new(SETUP);
    let call = ready_at(&process, 1, Duration::ZERO);
    let value = process.invocations().remove(0).write.unwrap().new;
    process.reply(0, Err(format!("insert '{value}' ({}…) - too long for table", &value[..99])));
    let error = error_of(call);
    assert!(error.contains("insert '<test value>' (<test value>…) - too long for table (during"), "{error}");
}
