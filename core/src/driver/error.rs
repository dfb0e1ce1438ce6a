//! Why a call fails.

use crate::error::Error;
use crate::queue::error::WaitError;
use alloc::string::String;
use core::fmt;

/// Why a call to a shared limiter returns no decision.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CallError {
    /// An argument is out of range.
    Argument(Error),
    /// The store does not support this operation, such as a refund in a function store. The message says what it supports.
    Unsupported(&'static str),
    /// The call cannot wait: the limiter is closed, or too many calls wait.
    Wait(WaitError),
    /// The store did not work before the timeout of `ready`, or did not answer `usage`. The message names the limit, the
    /// store and the cause.
    NotReady(String),
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CallError::Argument(error) => error.fmt(f),
            CallError::Unsupported(text) => f.write_str(text),
            CallError::Wait(error) => error.fmt(f),
            CallError::NotReady(text) => f.write_str(text),
        }
    }
}

impl core::error::Error for CallError {}

impl From<Error> for CallError {
    fn from(error: Error) -> CallError {
        CallError::Argument(error)
    }
}

impl From<WaitError> for CallError {
    fn from(error: WaitError) -> CallError {
        match error {
            WaitError::Argument(error) => CallError::Argument(error),
            error => CallError::Wait(error),
        }
    }
}
