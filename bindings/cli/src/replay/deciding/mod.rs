//! Sorts the requests, and checks them against each limit.

pub(super) mod batch;
pub(super) mod decisions;
pub(super) mod identity;
pub(super) mod order;
pub(super) mod simulation;
pub(super) mod timeline;
