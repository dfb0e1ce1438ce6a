//! What both test programs use.

mod calls;

pub(crate) use calls::Calls;
use ratelimit_any::{Handle, Options};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A bucket that gives back nothing while a test runs.
pub(crate) const BUCKET: &str = "bucket 10000 + 1/366d";
/// A log that needs several slots.
pub(crate) const LOG: &str = "sliding 300/day";
/// Outlasts any wait for the lock on a busy machine.
pub(crate) const DEADLINE: Duration = Duration::from_secs(60);

/// Returns the default options for a limit in a folder. Its file is closed as soon as its handle is dropped.
pub(crate) fn options(folder: &Path, name: &str) -> Options {
    Options::new().folder(folder).name(name)
}

pub(crate) fn open(folder: &Path, limit: &str, max_identities: u64) -> Handle {
    let options = options(folder, "test").deadline(DEADLINE).max_identities(max_identities);
    options.open_str(limit).expect("the folder can be used")
}

/// Returns the file of the only limit in a folder.
pub(crate) fn file(folder: &Path) -> PathBuf {
    let files = fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
    let mut files = files.filter(|path| path.extension().is_some_and(|extension| extension == "limits"));
    let (Some(file), None) = (files.next(), files.next()) else { panic!("not one file in {}", folder.display()) };
    file
}
