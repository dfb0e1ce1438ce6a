//! Why a limiter cannot be opened.

use ratelimit_core::{Error, IncrementsError};
use std::path::PathBuf;
use std::{fmt, io};

/// Why a limiter cannot be opened. A file that existed is unchanged.
#[derive(Debug)]
#[non_exhaustive]
pub enum OpenError {
    /// A number of a policy or an option is out of range.
    Config(Error),
    /// The name is empty.
    EmptyName,
    /// The text is no value of [`OnStoreError`](crate::OnStoreError).
    UnknownOnStoreError {
        /// The text.
        value: String,
    },
    /// The system is not Linux, or its processor is big-endian.
    UnsupportedSystem,
    /// The store cannot do this. The text says what, and what to write instead.
    Unsupported(String),
    /// The address of a store is wrong. The text says what to write instead.
    Address(String),
    /// An option is unknown, or its value is wrong. The text says what to write instead.
    Option(String),
    /// The system refused an operation on the folder or the file.
    Io {
        /// What was tried, such as "create the folder".
        action: &'static str,
        /// The folder or file.
        path: PathBuf,
        /// The system's answer.
        source: io::Error,
    },
    /// The file was not written by this library, or for another limit.
    ForeignFile {
        /// The file.
        path: PathBuf,
    },
    /// The file has a format of a later version of this library.
    NewerVersion {
        /// The file.
        path: PathBuf,
        /// The format's version.
        version: u32,
    },
    /// Processes that cannot share a lock with this one use the file.
    InUse {
        /// The file.
        path: PathBuf,
        /// How they differ.
        by: &'static str,
    },
}

impl fmt::Display for OpenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OpenError::Config(error) => error.fmt(f),
            OpenError::EmptyName => f.write_str("name is empty; each shared limit needs a name of its own"),
            OpenError::UnknownOnStoreError { value } => {
                write!(f, "on_store_error is {value:?}, must be allow, deny or local")
            }
            OpenError::Unsupported(text) | OpenError::Address(text) | OpenError::Option(text) => f.write_str(text),
            OpenError::UnsupportedSystem => f.write_str(
                "limits in a folder need Linux on a little-endian processor; \
                 use the store memory:// (or leave out the path) for one process, or redis:// for several",
            ),
            OpenError::Io { action, path, source } => write!(f, "cannot {action} {}: {source}", path.display()),
            OpenError::ForeignFile { path } => {
                write!(f, "{} is not a file of this limit; move it away, or use another folder", path.display())
            }
            OpenError::NewerVersion { path, version } => {
                let path = path.display();
                write!(
                    f,
                    "{path} has format {version}, this version reads formats 1 and 2: \
                     update ratelimit, or delete the file"
                )
            }
            OpenError::InUse { path, by } => {
                write!(f, "{} is in use by {by}; use another folder for this process", path.display())
            }
        }
    }
}

impl std::error::Error for OpenError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            OpenError::Config(error) => Some(error),
            OpenError::Io { source, .. } => Some(source),
            _ => None,
        }
    }
}

impl From<Error> for OpenError {
    fn from(error: Error) -> OpenError {
        OpenError::Config(error)
    }
}

impl From<IncrementsError> for OpenError {
    fn from(error: IncrementsError) -> OpenError {
        match error {
            IncrementsError::Argument(error) => OpenError::Config(error),
            error => OpenError::Unsupported(error.to_string()),
        }
    }
}
