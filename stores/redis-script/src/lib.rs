//! The Redis protocol of a limit, shared by all clients: the Lua script, its arguments and replies, and the key names.
//! It does no I/O and needs only `alloc`.
//!
//! This crate is internal to `ratelimit-redis` and the bindings, and has no stable API. Applications use
//! `ratelimit-any`, or the middleware `ratelimit-tower`.

#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

/// The code of a file in `lua`.
macro_rules! lua {
    ($name:literal) => {
        include_str!(concat!(env!("OUT_DIR"), "/", $name, ".lua"))
    };
}

mod clear;
#[doc(hidden)]
pub mod errors;
#[doc(hidden)]
pub mod key;
mod script;
mod source;
mod through;

#[doc(hidden)]
pub use script::{DECISION_BYTES, Plan, Script, ScriptRequest, Verb};
#[doc(hidden)]
pub use through::{Client, through};
