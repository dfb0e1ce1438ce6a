//! A program written for the first release of `ratelimit-core` and `ratelimit-tower`. It names every public item with
//! its types, so that a change that breaks users does not compile here.
//!
//! Lines are added when an interface is released. Released lines stay as they are.

#![allow(clippy::unwrap_used, reason = "a value that cannot be made fails the test")]
#![allow(deprecated, unused_must_use, reason = "users get a warning, and their program still compiles")]

mod bucket_views;
mod calendars;
mod concurrency;
mod conversions;
mod core_crate;
mod custom_store;
mod errors;
mod features;
mod host;
mod http;
mod pacing;
mod postgres;
mod queue;
mod quotas;
mod reexports_and_traits;
mod saved;
mod store_calls;
mod store_crates;
mod store_parts;
mod swap_store;
mod tower;
mod tower_plans;
mod tower_reexports;
mod tower_shared;
mod tower_views;
mod two_crates;

use std::fmt::{Debug, Display};

/// Compiles for types that threads may share.
fn is_shared<T: Send + Sync + 'static>() {}

/// Compiles for plain data.
fn is_plain<T: Clone + Debug + PartialEq + Eq + Send + Sync>() {}

fn is_displayed<T: Display>() {}
