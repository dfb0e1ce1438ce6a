//! Rate limits that many processes share through a store: a Redis server, connected processes or your own database.

mod clock;
mod error;
mod fallback;
#[cfg(feature = "network")]
mod increment;
mod key;
#[cfg(feature = "network")]
mod limiter;
mod names;
#[cfg(feature = "network")]
mod options;
#[cfg(feature = "network")]
mod pending;
mod process;
#[cfg(feature = "network")]
mod refusals;
#[cfg(feature = "runtime")]
mod runtime;
#[cfg(feature = "network")]
mod store;
#[cfg(feature = "network")]
mod waiting;

pub use clock::now_ms;
pub use error::OpenError;
pub use fallback::{Fallback, FallbackOptions, OnStoreError, Warner};
#[cfg(feature = "network")]
pub use increment::Increment;
pub use key::StoredKey;
#[cfg(feature = "network")]
pub use limiter::{CallError, Shared};
pub use names::{hex, identity, plain_letters};
#[cfg(feature = "network")]
pub use options::SharedOptions;
pub use process::{PerProcess, process_id};
#[cfg(feature = "runtime")]
pub use runtime::runtime;
#[cfg(feature = "network")]
pub use store::{Answer, Applied, Apply, Counts, Store, StoreError, Times};
