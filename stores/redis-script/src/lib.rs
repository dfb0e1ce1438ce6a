//! What every way to a limit in Redis or Valkey has in common: the Lua script, its arguments and answers, and the names of
//! keys. It does no I/O and needs only `alloc`.
//!
//! The items are for `ratelimit-redis` and the bindings, and are no part of the released interface.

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
mod through;

#[doc(hidden)]
pub use script::{DECISION_BYTES, Plan, Script, ScriptRequest, Verb};
#[doc(hidden)]
pub use through::{Client, through};
