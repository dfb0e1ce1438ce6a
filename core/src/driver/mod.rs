//! What all stores have in common: the rules for a store that is slow or has failed.
//!
//! Start with `request.rs`, which has the whole path of an operation. Each rule on that path has one owner: `deny_cache`,
//! `breaker`, `load` and `fallback`. `check`, `wait`, `many`, `all` and `ready` compose calls from such requests.
//!
//! This module is for stores and bindings. It is no part of the released interface. It does no I/O, starts no timer, and
//! reads the time from a [`Clock`](crate::Clock) that it is given.

#![cfg_attr(not(feature = "std"), allow(clippy::arc_with_non_send_sync, reason = "there is one thread"))]

mod all;
mod backend;
mod breaker;
mod call;
mod check;
mod deny_cache;
mod direct;
mod disabled;
mod error;
mod executor;
mod extension;
mod fallback;
mod function;
mod health;
mod in_flight;
#[cfg(feature = "std")]
mod in_memory;
mod key_rows;
mod late_grants;
mod limit;
mod load;
mod log_throttle;
mod many;
mod member;
mod mode;
mod names;
mod pending_reply;
mod probe;
mod query;
mod ready;
mod request;
mod resend;
mod rollbacks;
mod settings;
mod staleness;
mod stored_key;
mod supervisor;
mod swap;
mod timeout;
mod usage;
mod wait;
mod warnings;

pub use crate::clock::throttle::Throttle;
#[cfg(feature = "std")]
pub use crate::hash::process_randomness;
pub use crate::key::OwnedKey;
pub use crate::limiter::{apply_in_memory, warn_when_full};
pub use crate::operation::{Operation, Reply};
pub use crate::policy::{small_bucket_warning, stack_text, warn_of_small_buckets};
pub use crate::quota::{parse_lockout, validate_lockout};
pub use crate::store_only::{mark_store_only, store_only};
#[cfg(feature = "std")]
pub use crate::sync::Parker;
pub use crate::sync::Shared;
pub use all::{All, Decisions};
pub use backend::{Backend, Broken, Capabilities, Profile, QueuedRequest, Sent, StoreWarning, Task, Times, Transport};
pub(crate) use call::Work;
pub use call::{Call, Step};
pub use error::{CallError, Failure};
pub use executor::Executor;
pub(crate) use extension::{Extension, StoreRequest};
pub use function::{FunctionStore, Incrementer};
pub use health::Health;
#[cfg(feature = "std")]
pub use in_memory::InMemory;
pub use key_rows::{BatchedCall, KeyRows, StoredRow};
pub use limit::Limit;
pub use log_throttle::LogThrottle;
pub use member::Member;
pub use names::{decimal, hex, identity, key_prefix, plain_letters};
pub use query::{LeaseAction, LeaseId, Query};
pub use settings::{DEFAULT_DEADLINE_MS, OnFailure, Settings};
pub use stored_key::StoredKey;
pub use supervisor::Supervisor;
pub use swap::{SwapBackend, SwapFunctions, SwapQueue};
#[cfg(feature = "std")]
pub use warnings::ignored_cap_warning;
