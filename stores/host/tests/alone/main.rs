//! What a process does with a file that no other process has open: it repairs, converts and resizes it.
//!
//! No test here may start a process. A child inherits the open files of all tests, and holds their locks until it calls
//! `exec`, so that those tests would not be alone.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "helpers of tests may do it too")]

mod catalog;
#[path = "../common/mod.rs"]
mod common;
mod files;
mod logs;
mod versions;

fn policies(text: &str) -> Vec<ratelimit_core::Policy> {
    ratelimit_core::Policy::parse_stack(text).expect("the text is a limit")
}
