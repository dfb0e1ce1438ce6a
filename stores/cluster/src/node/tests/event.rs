//! What can happen in the simulated network.

use crate::node::{CallId, Input};

pub(super) enum Event {
    Wake(usize),
    Input(usize, Input),
    /// Both ends of a link learn that it is there or gone: process, the other one, the number of the link.
    Opened(usize, usize, u64),
    Closed(usize, usize, u64),
    /// A process learns that another one is down, if it has not come back.
    Down(usize, usize),
    /// The next message from one process to another arrives.
    Arrival(usize, usize, u64),
    Call(usize),
    Deadline(usize, CallId),
    Supervise,
}
