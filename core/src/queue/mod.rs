//! Callers that wait for permits. This module is for stores and bindings; programs call
//! [`consume`](crate::Limiter::consume_with) and [`consume_blocking`](crate::Limiter::consume_blocking).
//!
//! [`Queue`] decides who may try next, and when. It never tries itself, so it also serves limiters behind a network.
//! [`Waiting`] is one caller of a synchronous limiter. Neither starts a thread or a timer.

mod caller;
mod consume;
pub(crate) mod error;
mod joint;
mod line;
mod provisional;
mod remote;
#[cfg(not(feature = "std"))]
mod sorted;
mod stalled;
mod state;
mod waiting;

pub(crate) use caller::{Caller, Next, WaitContext};
pub(crate) use joint::Joint;
pub use line::{Place, Queue, Turn};
pub(crate) use provisional::{Hold, Watch};
pub use waiting::{Permits, Step, Waiting, retry_at, timed_out, timeout_ms};
