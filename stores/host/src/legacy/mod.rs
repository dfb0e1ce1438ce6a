//! Released types that `Handle` has superseded. They keep working, but other code only converts from them.

mod any;
mod limiter;
mod options;
mod waiting;

pub use any::AnyLimiter;
pub use limiter::HostLimiter;
pub use options::OpenOptions;
