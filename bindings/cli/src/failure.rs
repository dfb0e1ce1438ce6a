//! The CLI's errors and their exit statuses.

use std::fmt;
use std::io;
use std::path::Path;

/// Why the CLI failed.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The arguments cannot be used. Status 2.
    Usage(String),
    /// A file is not an access log that can be read. Status 2.
    NoLog(String),
    /// Reading or writing failed. Holds the name of the file and the error. Status 1.
    Io(String, io::Error),
    /// A store operation or a check of a store failed. Status 1.
    Store(String),
}

impl Failure {
    /// Returns a function that adds a file name to an I/O error.
    pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> Failure {
        move |error| Failure::Io(path.display().to_string(), error)
    }

    /// Creates the error for a failed write to standard output.
    pub(crate) fn output(error: io::Error) -> Failure {
        Failure::Io("standard output".to_owned(), error)
    }

    /// Creates the error for a URL or a limiter that cannot be opened.
    #[cfg(all(feature = "stores", not(target_family = "wasm")))]
    pub(crate) fn of_opening(error: ratelimit_any::OpenError) -> Failure {
        use ratelimit_any::OpenError;
        match &error {
            OpenError::Io { source, .. } if source.kind() == io::ErrorKind::NotFound => {
                Failure::Usage(format!("{error}; write --store, --name and --limit as the service does"))
            }
            OpenError::Address(_) | OpenError::EmptyName | OpenError::Option(_) => Failure::Usage(error.to_string()),
            _ => Failure::Store(error.to_string()),
        }
    }

    /// Creates the error for a subcommand that needs a store.
    #[cfg(not(all(feature = "stores", not(target_family = "wasm"))))]
    pub(crate) fn no_stores() -> Failure {
        let text =
            "this build of the command has no stores; use that of the Python package, or cargo install ratelimit-cli";
        Failure::Usage(text.to_owned())
    }

    /// Returns whether the output pipe was closed early, which is not reported as an error.
    pub(crate) fn is_broken_pipe(&self) -> bool {
        matches!(self, Failure::Io(_, error) if error.kind() == io::ErrorKind::BrokenPipe)
    }

    /// Returns the exit status.
    pub(crate) fn status(&self) -> u8 {
        match self {
            Failure::Usage(_) | Failure::NoLog(_) => 2,
            Failure::Io(..) | Failure::Store(_) => 1,
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Usage(text) | Failure::NoLog(text) | Failure::Store(text) => f.write_str(text),
            Failure::Io(what, error) => write!(f, "{what}: {error}"),
        }
    }
}
