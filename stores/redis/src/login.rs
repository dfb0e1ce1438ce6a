//! Credentials. Files are reread for each `AUTH`, so a password can be rotated.

use redis::{Cmd, cmd};
use std::path::{PathBuf, absolute};
use std::{fs, io};

pub(crate) struct Login {
    pub(crate) user: Option<String>,
    /// The password, if the URL contains it.
    pub(crate) text: Option<String>,
    pub(crate) file: Option<File>,
}

impl Login {
    /// Returns the `AUTH` command, if there is a password.
    pub(crate) fn command(&self) -> io::Result<Option<Cmd>> {
        let content = self.file.as_ref().map(File::read).transpose()?;
        let first_line = content.as_ref().and_then(|content| content.split(|byte| b"\r\n".contains(byte)).next());
        let password = first_line.or(self.text.as_ref().map(String::as_bytes));
        Ok(password.map(|password| cmd("AUTH").arg(&self.user).arg(password).take()))
    }
}

/// A file named by a URL option.
#[derive(Clone)]
pub(crate) struct File {
    option: String,
    path: String,
    /// The file is read again later, when the program may have changed its directory.
    absolute: PathBuf,
}

impl File {
    pub(crate) fn new(option: &str, path: &str) -> File {
        File {
            option: option.to_owned(),
            path: path.to_owned(),
            absolute: absolute(path).unwrap_or_else(|_| path.into()),
        }
    }

    pub(crate) fn read(&self) -> io::Result<Vec<u8>> {
        fs::read(&self.absolute).map_err(|error| self.invalid(&format!("cannot be read: {error}")))
    }

    pub(crate) fn invalid(&self, what: &str) -> io::Error {
        let File { option, path, .. } = self;
        io::Error::other(format!("the address of the Redis server names {path:?} as {option}, which {what}"))
    }
}
