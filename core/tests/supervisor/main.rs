//! The rules for slow and failed stores. The tests move the time, and say when the store answers.

#![cfg(feature = "std")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod checks;
mod waiting;
mod world;
