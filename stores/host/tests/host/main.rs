//! Limits that several processes share through a file.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stdout, reason = "helpers of tests may do it too")]

mod costs;
mod failures;
mod files;
mod kills;
mod logs;
#[allow(dead_code, reason = "the tests of core use the rest")]
#[path = "../../../../core/tests/allocation/meter.rs"]
mod meter;
mod processes;
mod room;
mod versions;
mod worker;

use ratelimit_core::Policy;
use ratelimit_host::{HostLimiter, OpenOptions};
use std::path::Path;

fn policies(text: &str) -> Vec<Policy> {
    Policy::parse_stack(text).expect("the text is a limit")
}

fn open(folder: &Path, limit: &str, max_identities: u64) -> HostLimiter {
    OpenOptions::new()
        .max_identities(max_identities)
        .open(folder, "test", &policies(limit))
        .expect("the folder can be used")
}
