//! Claims of the Rust pages that their examples do not show.

#![allow(clippy::unwrap_used, reason = "tests")]

mod governor;
mod install;
mod keys;
mod metrics;
mod plans;
