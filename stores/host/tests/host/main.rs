//! Limits that several processes share through a file.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stdout, reason = "helpers of tests may do it too")]

#[path = "../common/mod.rs"]
mod common;
mod costs;
mod failures;
mod kills;
#[allow(dead_code, reason = "the tests of core use the rest")]
#[path = "../../../../core/tests/allocation/meter.rs"]
mod meter;
mod processes;
mod room;
mod worker;
