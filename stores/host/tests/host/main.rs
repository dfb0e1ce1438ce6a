//! Limits that several processes share through a file.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stdout, reason = "helpers of tests may do it too")]

#[path = "../../../../core/tests/waiting/calls.rs"]
mod calls;
mod costs;
mod files;
mod kills;
mod logs;
#[allow(dead_code, reason = "the tests of core use the rest")]
#[path = "../../../../core/tests/allocation/meter.rs"]
mod meter;
mod processes;
mod room;
#[path = "../../../../core/tests/subject/mod.rs"]
mod subject;
mod vectors;
mod versions;
mod worker;

use ratelimit_core::Policy;
use ratelimit_host::{HostLimiter, OnStoreError, OpenOptions};
use std::path::Path;
use std::time::Duration;

fn policies(text: &str) -> Vec<Policy> {
    Policy::parse_stack(text).expect("the text is a limit")
}

/// Opens a limiter that waits so long that only a process that never gives the lock back fails it.
fn open(folder: &Path, limit: &str, max_identities: u64) -> HostLimiter {
    patient(max_identities).open(folder, "test", &policies(limit)).expect("the folder can be used")
}

fn patient(max_identities: u64) -> OpenOptions {
    let options = OpenOptions::new().max_identities(max_identities);
    options.deadline(Duration::from_secs(60)).on_store_error(OnStoreError::Deny)
}
