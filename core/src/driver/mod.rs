//! What all stores have in common: the operations, and the rules for a store that is slow or has failed.
//!
//! This module is for stores and bindings. It is no part of the released interface. It does no I/O, and the time is an
//! argument.

mod health;
mod operation;

pub use health::Health;
pub use operation::{Failure, Operation, OwnedKey, Reply};
