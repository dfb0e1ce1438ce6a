//! The swap store's format and rules. The tests move the time, and say when `load` and `swap` return.

#![cfg(feature = "std")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod atomicity;
mod failures;
mod format;
mod local_state;
mod races;
mod ready;
mod renewals;
mod rounds;
mod world;
