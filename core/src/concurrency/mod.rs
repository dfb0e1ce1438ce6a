//! Concurrency limits: at most so many leases of a key at once, in any store.
//!
//! A lease is a grant in a sliding window of `lease_ms`, so those of a crashed process expire. The limit is a view of one
//! wide limiter, so changing it keeps the leases.
//!
//! The store grants a lease, and this process also records it in a local ledger. A background call renews it every
//! third of `lease_ms`. Releasing it wakes the key's waiters. If the lease has an ID, the release is retried until the
//! store confirms it.
//!
//! Each file imports only from those that follow it in this list:
//!
//! 1. `places` is the interface. It starts the calls `acquire`, `try_acquire` and `reservation`.
//! 2. A `waiter` is a call's position in line, and an `attempt` asks the store once.
//! 3. A `view` has the limit, and turns the outcome of an attempt into a `lease` or a denial.
//! 4. The `renewer` is the background call that starts each `renewal`.
//! 5. The `pool` has what all views share, which is the rest of this list.
//! 6. `release` frees a grant, and `resend` repeats the `release_request` until the store confirms it.
//! 7. The `schedule` has the work that is left: renewals in `groups` by event loop, and the `release_queue`.
//! 8. The `ledger` has what this process knows by itself: places that are `reserved` in memory, the `rows` with each
//!    key's leases and `line`, an `outage`, and the `pauses` of waiters. It decides in memory and during an outage.
//! 9. `store` has the store and its clocks, `grants` what identifies a lease there, and `ranges` the valid numbers.
//!
//! This module is for bindings, and no part of the released interface. It does no I/O: whatever takes time is a
//! [`Call`](crate::driver::Call), or a background task of the store.

#![cfg_attr(not(feature = "std"), allow(clippy::arc_with_non_send_sync, reason = "there is one thread"))]

mod acquire;
mod attempt;
mod grants;
mod groups;
mod lease;
mod ledger;
mod line;
mod outage;
mod pauses;
mod places;
mod pool;
mod ranges;
mod release;
mod release_queue;
mod release_request;
mod renewal;
mod renewer;
mod resend;
mod reservation;
mod reserved;
mod rows;
mod schedule;
mod store;
mod try_acquire;
mod view;
mod waiter;

pub use lease::Lease;
pub use places::{Places, UNSUPPORTED_STORE};
pub use ranges::{DEFAULT_LEASE_MS, LEASE_MS, LIMIT, Range, lease_ms_of, wide_policy};
pub use release_queue::Releases;
pub use view::Acquired;
