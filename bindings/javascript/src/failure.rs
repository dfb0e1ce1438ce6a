//! Why a call can fail.

use crate::number::decimal;
use alloc::boxed::Box;
use alloc::string::String;
use core::fmt;
use ratelimit_core::{Error, RestoreError, WaitError};

/// Why a call failed. Nothing has changed then.
#[derive(Debug)]
pub enum Failure {
    /// An error of core.
    Core(Error),
    /// The bytes of a saved limiter cannot be restored.
    Restore(RestoreError),
    /// A call cannot wait.
    Wait(WaitError),
    /// The folder of a shared limiter cannot be used.
    #[cfg(feature = "std")]
    Open(ratelimit_host::OpenError),
    /// A store behind a network cannot be used with these options.
    #[cfg(feature = "std")]
    Store(ratelimit_shared::OpenError),
    /// A call to such a store has no answer.
    #[cfg(feature = "std")]
    Call(ratelimit_shared::CallError),
    /// A limiter in a folder cannot be saved.
    #[cfg(feature = "std")]
    Shared,
    /// This build has no network.
    #[cfg(not(feature = "std"))]
    NoNetwork,
    /// This build uses no files.
    #[cfg(not(feature = "std"))]
    NoFolder,
    /// A store that only counts cannot decide by these policies.
    NotOneFixedWindow,
    /// The limiter was ended before.
    Disposed,
    /// The handle is from another process.
    NotShared,
    /// This build has only one thread.
    OneThread,
    /// An error in this package.
    Bug(&'static str),
    /// Core panicked.
    Panicked(String),
}

impl Failure {
    /// Returns the failure in lines: its number (0 if it is not an error of core), its name, its field, its offset and
    /// its message.
    #[must_use]
    pub fn lines(&self) -> String {
        let (number, word, field, offset) = match self {
            Failure::Core(error) => (error.code(), error.name(), error.field().name(), error.offset()),
            Failure::Restore(RestoreError::Time(error)) => (error.code(), error.name(), error.field().name(), None),
            Failure::Restore(error) => (error.code(), error.name(), "", None),
            Failure::Wait(WaitError::Argument(error)) => (error.code(), error.name(), error.field().name(), None),
            Failure::Wait(error) => (error.code(), error.name(), "", None),
            #[cfg(feature = "std")]
            Failure::Open(ratelimit_host::OpenError::Config(error)) => {
                (error.code(), error.name(), error.field().name(), None)
            }
            #[cfg(feature = "std")]
            Failure::Open(error) => {
                let [word, field] = crate::folder::words(error);
                (0, word, field, None)
            }
            #[cfg(feature = "std")]
            Failure::Store(ratelimit_shared::OpenError::Config(error))
            | Failure::Call(ratelimit_shared::CallError::Argument(error)) => {
                (error.code(), error.name(), error.field().name(), None)
            }
            #[cfg(feature = "std")]
            Failure::Call(ratelimit_shared::CallError::Wait(error)) => (error.code(), error.name(), "", None),
            #[cfg(feature = "std")]
            Failure::Store(error) => {
                let [word, field] = crate::remote::words(error);
                (0, word, field, None)
            }
            #[cfg(feature = "std")]
            Failure::Call(ratelimit_shared::CallError::NotReady(_)) => (0, "not_ready", "store", None),
            #[cfg(feature = "std")]
            Failure::Call(_) => (0, "unsupported", "store", None),
            #[cfg(feature = "std")]
            Failure::Shared => (0, "unsupported", "", None),
            #[cfg(not(feature = "std"))]
            Failure::NoNetwork => (0, "unsupported", "store", None),
            #[cfg(not(feature = "std"))]
            Failure::NoFolder => (0, "unsupported", "path", None),
            Failure::NotOneFixedWindow => (0, "unsupported", "store", None),
            Failure::Disposed => (0, "disposed", "limiter", None),
            Failure::NotShared => (0, "not_shared", "handle", None),
            Failure::OneThread => (0, "unsupported", "", None),
            Failure::Bug(_) | Failure::Panicked(_) => (0, "bug", "", None),
        };
        let (number, offset) =
            (decimal(number.into()), offset.map(|offset| decimal(offset as u64)).unwrap_or_default());
        let mut says = String::new();
        // Writing to a String cannot fail.
        let _ = self.write_to(&mut says);
        [&*number, word, field, &*offset, &*says].join("\n")
    }
}

impl Failure {
    fn write_to(&self, f: &mut impl fmt::Write) -> fmt::Result {
        match self {
            Failure::Core(error) => error.write_to(f),
            Failure::Restore(error) => error.write_to(f),
            Failure::Wait(error) => error.write_to(f),
            #[cfg(feature = "std")]
            Failure::Open(error) => write!(f, "{error}"),
            #[cfg(feature = "std")]
            Failure::Store(error) => write!(f, "{error}"),
            #[cfg(feature = "std")]
            Failure::Call(error) => write!(f, "{error}"),
            #[cfg(feature = "std")]
            Failure::Shared => {
                f.write_str("a limiter with a path keeps its counts in that folder, so it cannot be saved or restored")
            }
            #[cfg(not(feature = "std"))]
            Failure::NoNetwork => f.write_str(
                "a store at an address needs the native addon, which is for Node.js and Bun; give a function as store",
            ),
            #[cfg(not(feature = "std"))]
            Failure::NoFolder => {
                f.write_str("path needs the native addon, which is for Node.js, Bun and Deno on Linux")
            }
            // The text of core's error, which needs more code to format.
            Failure::NotOneFixedWindow => {
                f.write_str("a store that only counts needs one fixed window, such as \"100/minute\"")
            }
            Failure::Disposed => f.write_str("limiter was disposed of before"),
            Failure::NotShared => f.write_str("handle is not one that share() returned in this process"),
            Failure::OneThread => f.write_str("share is not supported without the native addon"),
            Failure::Bug(says) => bug(f, says),
            Failure::Panicked(says) => bug(f, says),
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_to(f)
    }
}

fn bug(f: &mut impl fmt::Write, says: &str) -> fmt::Result {
    f.write_str("the library has a bug: ")?;
    f.write_str(says)
}

/// In a box, so that the result of a call stays small.
impl From<Error> for Box<Failure> {
    #[cold]
    #[inline(never)]
    fn from(error: Error) -> Box<Failure> {
        Box::new(Failure::Core(error))
    }
}

impl Failure {
    /// Makes the failure for an error in this package.
    #[cold]
    #[inline(never)]
    pub(crate) fn bug(says: &'static str) -> Box<Failure> {
        Box::new(Failure::Bug(says))
    }

    /// Makes the failure for a limiter that was ended.
    #[cold]
    #[inline(never)]
    pub(crate) fn disposed() -> Box<Failure> {
        Box::new(Failure::Disposed)
    }
}
