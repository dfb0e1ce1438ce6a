//! What all stores have in common: the operations, and the rules for a store that is slow or has failed.
//!
//! This module is for stores and bindings. It is no part of the released interface. It does no I/O, starts no timer, and
//! reads the time from a [`Clock`](crate::Clock) that it is given.

#![cfg_attr(not(feature = "std"), allow(clippy::arc_with_non_send_sync, reason = "there is one thread"))]

mod all;
mod backend;
mod breaker;
mod call;
mod deny_cache;
mod error;
mod fallback;
mod limit;
mod lockout;
mod many;
mod member;
mod names;
mod operation;
mod ready;
mod request;
mod settings;
mod stored_key;
mod supervisor;
mod wait;

pub use crate::quota::{parse_lockout, validate_lockout};
pub use crate::sync::Shared;
#[cfg(feature = "std")]
pub use crate::sync::thread_waker;
pub use all::{All, Decisions};
pub use backend::{Backend, Broken, Capabilities, Function, Sent, Task, Times, apply_in_memory};
pub use breaker::{Health, Probing};
pub use call::{Call, Step};
pub use error::CallError;
pub use limit::Limit;
pub use member::{InMemory, Member};
pub use names::{hex, identity, plain_letters};
pub use operation::{Failure, Operation, OwnedKey, Reply};
pub use settings::{DEFAULT_DEADLINE_MS, OnFailure, Settings};
pub use stored_key::StoredKey;
pub use supervisor::Supervisor;
pub use wait::wait_in_memory;
