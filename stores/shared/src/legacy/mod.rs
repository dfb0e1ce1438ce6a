//! Released types that `Handle` and the driver have superseded. They keep working, but other code only converts from them.

mod fallback;
#[cfg(feature = "network")]
mod limiter;
#[cfg(feature = "network")]
mod options;

pub use fallback::{Fallback, FallbackOptions};
#[cfg(feature = "network")]
pub use {limiter::Shared, options::SharedOptions};
