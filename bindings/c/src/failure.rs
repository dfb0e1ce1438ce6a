//! Errors in a call, with their status and message.

use crate::error;
use crate::status::ratelimit_status;
use ratelimit_any::{CallError, OpenError, uncancellable};
use ratelimit_core::{Error, RestoreError, WaitError};
use std::any::Any;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Why a call failed. Fields have their names from the header.
#[derive(Debug)]
pub(crate) enum Failure {
    Core(Error),
    Restore(RestoreError),
    /// Boxed, because inline it would shrink the enum's tag. Every call would then store the tag and load it together
    /// with the adjacent bytes. That defeats store forwarding, and the stall costs a sixth of a check.
    Open(Box<OpenError>),
    Null {
        field: &'static str,
    },
    Unknown {
        field: &'static str,
        value: i64,
        known: &'static str,
    },
    Size {
        field: &'static str,
        of: &'static str,
        size: usize,
        known: usize,
    },
    TooLong {
        field: &'static str,
        length: usize,
    },
    BufferTooSmall {
        capacity: usize,
        length: usize,
    },
    NotText {
        field: &'static str,
    },
    /// A number that has no `Field` in core.
    OutOfRange {
        field: &'static str,
        text: Box<str>,
    },
    Wait(WaitError),
    /// A limiter with a store cannot be saved or restored.
    NotInMemory,
    SeveralStores,
    Unsupported(&'static str),
    /// The message of an option that is unknown or has a wrong value.
    Option(Box<str>),
    NotReady(Box<str>),
    NoThread,
    Freed,
    NotALimiter,
    Panicked {
        text: String,
    },
}

impl Failure {
    /// Converts the error of an option that was set by its name.
    pub(crate) fn of_option(error: OpenError) -> Failure {
        match error {
            OpenError::Config(error) => Failure::Core(error),
            error => Failure::Option(error.to_string().into()),
        }
    }

    pub(crate) fn of_panic(payload: &(dyn Any + Send)) -> Failure {
        let text = payload.downcast_ref::<&str>().copied().or(payload.downcast_ref::<String>().map(String::as_str));
        Failure::Panicked { text: text.unwrap_or("it panicked").to_owned() }
    }

    pub(crate) fn status(&self) -> ratelimit_status {
        use ratelimit_status::*;
        match self {
            Failure::Core(Error::OutOfRange { .. }) | Failure::OutOfRange { .. } => RATELIMIT_OUT_OF_RANGE,
            Failure::Core(Error::NotWholeMilliseconds { .. }) => RATELIMIT_NOT_WHOLE_MILLISECONDS,
            Failure::Core(Error::BucketTooLarge { .. }) => RATELIMIT_BUCKET_TOO_LARGE,
            Failure::Core(Error::SlidingLogTooLong { .. }) => RATELIMIT_SLIDING_LOG_TOO_LONG,
            Failure::Core(Error::PolicyCount { .. }) => RATELIMIT_POLICY_COUNT,
            Failure::Core(Error::PolicySyntax { .. }) => RATELIMIT_POLICY_SYNTAX,
            Failure::Core(Error::NotAnInteger { .. }) => RATELIMIT_NOT_AN_INTEGER,
            Failure::Core(Error::Malformed { .. }) => RATELIMIT_MALFORMED,
            Failure::Restore(RestoreError::NewerVersion { .. }) => RATELIMIT_NEWER_VERSION,
            Failure::Restore(RestoreError::TooManyKeys { .. }) => RATELIMIT_TOO_MANY_KEYS,
            Failure::Restore(_) => RATELIMIT_DAMAGED,
            Failure::Wait(WaitError::TooManyWaiters { .. }) => RATELIMIT_TOO_MANY_WAITERS,
            Failure::Wait(_) => RATELIMIT_CLOSED,
            Failure::Open(error) => match **error {
                OpenError::EmptyName | OpenError::Address(_) => RATELIMIT_MALFORMED,
                OpenError::NewerVersion { .. } => RATELIMIT_NEWER_VERSION,
                OpenError::UnsupportedSystem | OpenError::Unsupported(_) => RATELIMIT_UNSUPPORTED,
                OpenError::ForeignFile { .. } => RATELIMIT_FOREIGN_FILE,
                OpenError::InUse { .. } => RATELIMIT_FILE_IN_USE,
                _ => RATELIMIT_FILE_ERROR,
            },
            Failure::NotText { .. } | Failure::SeveralStores | Failure::Option(_) => RATELIMIT_MALFORMED,
            Failure::NotReady(_) | Failure::NoThread => RATELIMIT_NOT_READY,
            Failure::NotInMemory | Failure::Unsupported(_) => RATELIMIT_UNSUPPORTED,
            Failure::Null { .. } => RATELIMIT_NULL_POINTER,
            Failure::Unknown { .. } => RATELIMIT_UNKNOWN_VALUE,
            Failure::Size { .. } => RATELIMIT_CONFIG_SIZE,
            Failure::TooLong { .. } => RATELIMIT_TOO_LONG,
            Failure::BufferTooSmall { .. } => RATELIMIT_BUFFER_TOO_SMALL,
            Failure::Freed => RATELIMIT_FREED,
            Failure::NotALimiter => RATELIMIT_NOT_A_LIMITER,
            Failure::Panicked { .. } => RATELIMIT_PANICKED,
        }
    }

    pub(crate) fn field(&self) -> &'static str {
        match self {
            Failure::Core(error) => error.field().name(),
            Failure::Null { field }
            | Failure::Unknown { field, .. }
            | Failure::TooLong { field, .. }
            | Failure::Size { field, .. }
            | Failure::OutOfRange { field, .. }
            | Failure::NotText { field } => field,
            Failure::Open(error) if matches!(**error, OpenError::EmptyName) => "name",
            Failure::Open(error) if matches!(**error, OpenError::Address(_)) => "config.store",
            Failure::Open(error) if matches!(**error, OpenError::Unsupported(_)) => "policies",
            Failure::Open(_) => "path",
            Failure::SeveralStores | Failure::NotReady(_) => "config.store",
            Failure::Option(_) => "config.options",
            Failure::BufferTooSmall { .. } => "capacity",
            Failure::Wait(_)
            | Failure::NotInMemory
            | Failure::Unsupported(_)
            | Failure::Freed
            | Failure::NotALimiter => "limiter",
            Failure::Restore(_) | Failure::NoThread | Failure::Panicked { .. } => "",
        }
    }

    pub(crate) fn offset(&self) -> Option<usize> {
        match self {
            Failure::Core(error) => error.offset(),
            _ => None,
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Core(error) => write!(f, "{error}"),
            Failure::Restore(error) => write!(f, "{error}"),
            Failure::Open(error) => write!(f, "{error}"),
            Failure::Wait(error) => write!(f, "{error}"),
            Failure::Null { field } => write!(f, "{field} is NULL"),
            Failure::Unknown { field, value, known } => write!(f, "{field} is {value}, must be {known}"),
            Failure::Size { field, of, size, known } => {
                write!(f, "{field} is {size}, must be {known}, the size of a {of}")
            }
            Failure::TooLong { field, length } => {
                write!(f, "{field} is {length}, which is larger than any memory")
            }
            Failure::BufferTooSmall { capacity, length } => {
                write!(f, "capacity is {capacity}, must be at least {length}")
            }
            Failure::NotText { field } => write!(f, "{field} must be UTF-8 text, not empty and without a NUL"),
            Failure::NotInMemory => f.write_str(
                "limiter has config.path or another store, which keeps the state, so it cannot be saved or restored",
            ),
            Failure::SeveralStores => {
                f.write_str("config has several of path, store, increment and cluster; set one of them")
            }
            Failure::Unsupported(text) => f.write_str(text),
            Failure::Option(text) | Failure::NotReady(text) | Failure::OutOfRange { text, .. } => f.write_str(text),
            Failure::NoThread => {
                f.write_str("cannot start a thread for the call; try again, or use the blocking function")
            }
            Failure::Freed => f.write_str("limiter was freed"),
            Failure::NotALimiter => f.write_str("limiter is not a pointer that ratelimit_new returned"),
            Failure::Panicked { text } => write!(f, "the library has a bug: {text}"),
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::Core(error)
    }
}

impl From<OpenError> for Failure {
    fn from(error: OpenError) -> Failure {
        match error {
            OpenError::Config(error) => Failure::Core(error),
            error => Failure::Open(Box::new(error)),
        }
    }
}

impl From<WaitError> for Failure {
    fn from(error: WaitError) -> Failure {
        match error {
            WaitError::Argument(error) => Failure::Core(error),
            error => Failure::Wait(error),
        }
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Failure {
        match error {
            CallError::Argument(error) => Failure::Core(error),
            CallError::Unsupported(text) => Failure::Unsupported(text),
            CallError::Wait(error) => Failure::Wait(error),
            CallError::NotReady(text) => Failure::NotReady(text.into()),
            error => Failure::Panicked { text: error.to_string() },
        }
    }
}

impl From<RestoreError> for Failure {
    fn from(error: RestoreError) -> Failure {
        match error {
            RestoreError::Time(error) => Failure::Core(error),
            error => Failure::Restore(error),
        }
    }
}

/// Runs a call with thread cancellation disabled, stores its error for this thread, and turns a panic into an error.
#[inline(always)]
pub(crate) fn guarded(call: impl FnOnce() -> Result<(), Failure>) -> ratelimit_status {
    uncancellable(|| guarded_check(call))
}

/// As [`guarded`], but for checks, which disabling cancellation would slow down. In memory and in a file, only their
/// rare paths have cancellation points, and disable it themselves. The call must disable it for a remote store.
#[inline(always)]
pub(crate) fn guarded_check(call: impl FnOnce() -> Result<(), Failure>) -> ratelimit_status {
    // After a panic the limiter still works: core's locks are not poisoned.
    match catch_unwind(AssertUnwindSafe(call)) {
        Ok(Ok(())) => ratelimit_status::RATELIMIT_OK,
        Ok(Err(failure)) => report(&failure),
        Err(payload) => report_panic(&*payload),
    }
}

/// Stores an error for this thread, and returns its status.
#[cold]
pub(crate) fn report(failure: &Failure) -> ratelimit_status {
    error::remember(failure);
    failure.status()
}

#[cold]
fn report_panic(payload: &(dyn Any + Send)) -> ratelimit_status {
    report(&Failure::of_panic(payload))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ratelimit_core::{Field, Limiter, Policy};
    use std::time::Duration;

    #[test]
    fn an_error_of_core_has_its_number_here() {
        let made = |policy: Policy| Limiter::new(policy).unwrap_err();
        let second = Duration::from_secs(1);
        let errors = [
            made(Policy::fixed_window(1, Duration::ZERO)),
            made(Policy::fixed_window(1, Duration::from_nanos(1))),
            made(Policy::token_bucket(u32::MAX.into(), 1, Duration::from_secs(86_400))),
            made(Policy::sliding_window(1_000_000, 1000 * second)),
            "1/s;1/s;1/s;1/s;1/s".parse::<Limiter>().unwrap_err(),
            "1".parse::<Limiter>().unwrap_err(),
            Error::not_an_integer(Field::Cost, "1.5"),
            Error::malformed(Field::Names, "", "not empty"),
        ];
        for (error, code) in errors.into_iter().zip(1..) {
            assert_eq!((error.code(), Failure::Core(error).status() as i32), (code, code.into()));
        }
    }

    #[test]
    fn a_panic_of_any_payload_becomes_a_status() {
        let panics: [fn(); 3] = [|| panic!("text"), || panic!("{}", 1), || std::panic::panic_any(7)];
        for panic in panics {
            let call = || {
                panic();
                Ok(())
            };
            assert_eq!(guarded(call), ratelimit_status::RATELIMIT_PANICKED);
        }
    }
}
