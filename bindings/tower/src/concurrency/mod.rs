//! Middleware that limits the requests in flight.

mod body;
mod layer;
mod limited;
mod service;

pub use body::LeasedBody;
pub use layer::ConcurrencyLayer;
pub use limited::ConcurrencyLimited;
pub use service::ConcurrencyService;
