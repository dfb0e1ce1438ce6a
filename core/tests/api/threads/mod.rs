//! Real threads on one limiter: no permit is granted twice, there is no row too many, and nothing is lost.
//!
//! Times are given by the tests, so that the numbers are exact whatever the threads' pace.
#![cfg(feature = "std")]

mod cap;
mod clears;
mod crowd;
mod grants;
mod quotas;
mod sweeps;
