//! One rate limiter over every store. One setting chooses the store, and the program stays the same.
//!
//! ```
//! use ratelimit_any::Handle;
//!
//! let store = std::env::var("LIMITS").unwrap_or_else(|_| "memory://".to_owned());
//! let limiter = Handle::open("100/minute", "api", &store)?;
//! // In async code: limiter.check("ada").await
//! assert!(limiter.check("ada").wait().is_allowed());
//! # Ok::<(), ratelimit_any::OpenError>(())
//! ```
//!
//! | address | shared by | feature |
//! |---|---|---|
//! | `memory://` | the handles of this process | |
//! | `file:///run/app/limits` | the processes of this machine | `folder` |
//! | `redis://cache:6379` | all that reach the server | `redis` |
//! | `cluster://a:7946,b:7946?listen=0.0.0.0:7946&secret_file=/run/secret` | connected processes | `cluster` |
//!
//! All features are on by default. The crate starts two threads for connections and timers at their first use, so it works
//! with every async runtime and without one.

#![forbid(unsafe_code)]

mod address;
mod handle;
mod methods;
mod options;
mod pending;
mod quotas;
mod registry;
mod source;

pub use handle::Handle;
pub use options::Options;
pub use pending::Pending;
pub use quotas::{check_all, consume_all};
#[cfg(feature = "cluster")]
pub use ratelimit_cluster::{Cluster, ClusterConfig, leave_all};
pub use ratelimit_core::{AsKey, DecidedBy, Decision, Decisions, Hit, Key, KeyRef, Kind, Policy, Stats, WaitError};
pub use ratelimit_shared::{CallError, Increment, OnStoreError, OpenError, Store};
#[doc(hidden)]
pub use ratelimit_shared::{PerProcess, process_id, runtime};
