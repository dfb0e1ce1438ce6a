//! The file store: an exact rate limit shared by all processes of a machine, without a server.
//!
//! Applications use `ratelimit-any`, or the middleware `ratelimit-tower`, with a `file://` URL.
//!
//! The processes memory-map the same file. Each decision takes a lock in that file, so together they never allow more
//! than one limiter would. The counters survive a restart of the service.
//!
//! `docs/reference/file-store.md` explains how to choose the directory, and what happens when a process crashes or is
//! paused. Only Linux is supported; on other systems `open` returns an error.

mod backend;
mod current;
mod legacy;

#[cfg(all(target_os = "linux", target_endian = "little"))]
mod boot;
#[cfg(all(target_os = "linux", target_endian = "little"))]
#[doc(hidden)]
pub mod catalog;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod clock;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod descriptor;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod grants;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod layout;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod lock_wait;
#[cfg(all(target_os = "linux", target_endian = "little"))]
#[allow(unsafe_code, reason = "it maps a file and uses a lock of the C library")]
mod map;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod names;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod open;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod owner;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod prepare;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod room;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod row;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod store;
#[cfg(not(all(target_os = "linux", target_endian = "little")))]
#[path = "unsupported.rs"]
mod store;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod summary;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod sweep;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod table;
#[cfg(all(target_os = "linux", target_endian = "little"))]
mod tree;

pub use backend::open_backend;
pub use legacy::{AnyLimiter, HostLimiter, OpenOptions};
#[cfg(all(target_os = "linux", target_endian = "little"))]
pub use open::inspect::stuck_lock;
pub use ratelimit_shared::{OnStoreError, OpenError};
#[cfg(all(target_os = "linux", target_endian = "little"))]
pub use store::list::list_keys;
#[cfg(all(target_os = "linux", target_endian = "little"))]
pub use summary::{Summary, summary};
