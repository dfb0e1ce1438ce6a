//! Calls that wait, in the words of the vectors.

use crate::subject::{BorrowedKey, failure, plain};
use ratelimit_core::WaitError;
use ratelimit_core::queue::{Step, Waiting};
use ratelimit_testkit::waiting::Progress;
use ratelimit_testkit::{Failure, Key};
use std::time::Duration;

pub(crate) fn start(key: &Key, cost: u64, timeout_ms: Option<u64>) -> Result<Waiting, Failure> {
    let timeout = timeout_ms.map(Duration::from_millis);
    Waiting::new(BorrowedKey::of(key), cost, timeout).map_err(|error| failure(&error))
}

pub(crate) fn progress(step: Result<Step, WaitError>) -> Progress {
    match step {
        Ok(Step::Sleep { wait_ms }) => Progress::Sleeps(wait_ms),
        Ok(Step::Done(decision)) => Progress::Done(Ok((plain(decision), decision.timed_out))),
        Err(error) => Progress::Done(Err(Failure {
            code: error.code().into(),
            name: error.name().into(),
            field: String::new(),
            offset: None,
        })),
    }
}
