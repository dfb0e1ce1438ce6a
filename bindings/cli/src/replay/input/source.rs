//! A log to read: a file or standard input.

use crate::failure::Failure;
use crate::replay::input::lines::Lines;
use crate::replay::input::unpack::{self, Unreadable};
use indicatif::ProgressBar;
#[cfg(not(target_os = "wasi"))]
use same_file::Handle;
use std::fmt;
use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

/// One log as the command line names it.
#[derive(Clone, Debug)]
pub(crate) enum Source {
    Stdin,
    File(PathBuf),
}

impl Source {
    /// Reads a path from the command line. `-` is standard input.
    pub(crate) fn new(path: &Path) -> Source {
        if path == Path::new("-") { Source::Stdin } else { Source::File(path.to_owned()) }
    }

    /// Returns the size of the file in bytes, or `None` if it is not known.
    pub(crate) fn size(&self) -> Option<u64> {
        match self {
            Source::Stdin => None,
            Source::File(path) => path.metadata().ok().filter(std::fs::Metadata::is_file).map(|file| file.len()),
        }
    }

    /// Returns whether the log is the file at `path`, also if it has another name there. Devices are not files.
    pub(crate) fn is_at(&self, path: &Path) -> bool {
        // Comparing opens both, and opening a named pipe would block or end its writer.
        let is_comparable = matches!(self, Source::Stdin) || self.is_repeatable();
        is_comparable && path.is_file() && self.is_same(path)
    }

    #[cfg(not(target_os = "wasi"))]
    fn is_same(&self, path: &Path) -> bool {
        let own = match self {
            Source::Stdin => Handle::stdin(),
            Source::File(own) => Handle::from_path(own),
        };
        matches!((own, Handle::from_path(path)), (Ok(own), Ok(other)) if own == other)
    }

    /// WASI has no inode numbers yet, so files with equal length and nanosecond timestamps count as the same.
    #[cfg(target_os = "wasi")]
    fn is_same(&self, path: &Path) -> bool {
        let own = match self {
            Source::Stdin => Path::new("/dev/stdin"),
            Source::File(own) => own,
        };
        let marks = |path: &Path| path.metadata().map(|file| (file.len(), file.modified().ok(), file.created().ok()));
        matches!((marks(own), marks(path)), (Ok(own), Ok(other)) if own == other)
    }

    /// Returns whether the log can be opened again and read from its start. Pipes cannot.
    pub(crate) fn is_repeatable(&self) -> bool {
        matches!(self, Source::File(path) if path.is_file())
    }

    /// Opens the log. `progress` counts the file's bytes before decompression. Without `holds_descriptor`, a regular
    /// file is open only during each read.
    pub(crate) fn open(&self, progress: &ProgressBar, holds_descriptor: bool) -> Result<Lines, Failure> {
        let raw: Box<dyn Read> = match self {
            Source::Stdin => Box::new(io::stdin().lock()),
            Source::File(path) if !holds_descriptor => {
                Box::new(BufReader::new(ReopenedFile { path: path.clone(), offset: 0 }))
            }
            Source::File(path) => Box::new(File::open(path).map_err(Failure::at(path))?),
        };
        match unpack::text(Box::new(progress.wrap_read(raw))) {
            Ok(text) => Ok(Lines::new(text)),
            Err(Unreadable::Io(error)) => Err(self.failed(error)),
            Err(Unreadable::Unsupported(what)) => Err(Failure::NoLog(format!(
                "{self}: the file is {what}. Unpack it first. Files packed with gzip, zstd, bzip2 and xz are read."
            ))),
        }
    }

    /// Creates the failure of reading this log.
    pub(crate) fn failed(&self, error: io::Error) -> Failure {
        Failure::Io(self.to_string(), error)
    }
}

struct ReopenedFile {
    path: PathBuf,
    offset: u64,
}

impl Read for ReopenedFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut file = File::open(&self.path)?;
        file.seek(SeekFrom::Start(self.offset))?;
        let length = file.read(buffer)?;
        self.offset += length as u64;
        Ok(length)
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::Stdin => f.write_str("standard input"),
            Source::File(path) => write!(f, "{}", path.display()),
        }
    }
}
