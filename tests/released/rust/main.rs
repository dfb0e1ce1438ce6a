//! Uses the Rust names of the released manual with their types, so that a change that breaks users does not compile.

#![allow(clippy::unwrap_used, reason = "a value that cannot be made fails the test")]
#![allow(unused_must_use, reason = "many calls only have to compile")]

mod calendars;
mod concurrency;
mod conversions;
mod core_crate;
mod custom_store;
mod errors;
mod features;
mod handle;
mod http;
mod pacing;
mod postgres;
mod quotas;
mod reexports_and_traits;
mod saved;
mod stores;
mod swap_store;
mod tower;
mod tower_reexports;
mod tower_shared;
mod two_crates;
mod waiting;

use std::fmt::{Debug, Display};

/// Compiles for types that threads may share.
fn is_shared<T: Send + Sync + 'static>() {}

/// Compiles for plain data.
fn is_plain<T: Clone + Debug + PartialEq + Eq + Send + Sync>() {}

fn is_displayed<T: Display>() {}
