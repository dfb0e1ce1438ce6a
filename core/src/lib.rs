//! A thread-safe, in-memory rate limiter with fixed window, token bucket and exact sliding window algorithms, and
//! bounded memory.
//!
//! Most applications use `ratelimit-any`, which re-exports [`Limiter`] and adds stores, or `ratelimit-tower`, the
//! middleware for axum, tonic and hyper. If you need neither a store nor middleware, this crate is enough:
//!
//! ```
//! use ratelimit_core::{Limiter, Policy};
//! use std::time::Duration;
//!
//! let limiter = Limiter::new(Policy::fixed_window(100, Duration::from_secs(60)))?;
//! let decision = limiter.check("203.0.113.7");
//! assert!(decision.is_allowed());
//! assert_eq!(decision.remaining, 99);
//! # Ok::<(), ratelimit_core::Error>(())
//! ```
//!
//! A denial is a return value: a [`Decision`] whose [`Kind`] is not `Allowed`. An [`Error`] means an invalid argument.
//! Retry times are exact: unless another caller takes permits, a denied call succeeds after `retry_after_ms` and not a
//! millisecond earlier.
//!
//! # Features
//!
//! - `std` (default): locks, the system clock, and a hash seed from the operating system. Without it the crate needs
//!   only `alloc`. A limiter is then single-threaded, and you supply the clock ([`Config::with_clock`]) and the hash
//!   seed (`seed_hash`).
//! - `tokio`: [`consume`](Limiter::consume), which waits for permits on tokio's timer.
//! - `serde`: `Serialize` and `Deserialize` for [`Policy`], [`Decision`], [`Kind`], [`Stats`] and [`Usage`].

#![cfg_attr(not(feature = "std"), no_std)]
#![forbid(unsafe_code)]

extern crate alloc;

mod algorithm;
mod all;
mod clock;
#[doc(hidden)]
pub mod concurrency;
mod config;
mod decimal;
mod decision;
#[doc(hidden)]
pub mod driver;
mod error;
mod hash;
pub mod http;
mod increments;
mod key;
#[doc(hidden)]
pub mod lease_ids;
mod limiter;
#[doc(hidden)]
mod operation;
mod policy;
pub mod queue;
mod quota;
mod record_format;
#[doc(hidden)]
pub mod records;
mod saved;
mod store_only;
mod sync;
mod table;
mod usage;
mod view;

#[cfg(feature = "std")]
pub use all::consume_all_blocking;
pub use all::{check_all, check_all_at};
pub use clock::{Clock, ManualClock};
pub use config::{Config, DEFAULT_MAX_IDENTITIES, DEFAULT_MAX_WAITERS};
pub use decision::{DecidedBy, Decision, Denied, Kind};
#[doc(inline)]
pub use driver::Decisions;
pub use error::{Error, Field};
#[cfg(not(feature = "std"))]
pub use hash::seed_hash;
pub use increments::{Hit, Increments, IncrementsError};
pub use key::{AsKey, Key, KeyRef};
pub use limiter::{Limiter, Stats};
pub use policy::{Period, Policy, PolicyData, Weekday, Window, WindowStep};
pub use queue::error::WaitError;
pub use records::{RecordError, Records};
pub use saved::{RestoreError, Restored};
pub use usage::Usage;
