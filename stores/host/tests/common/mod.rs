//! What both test programs use.

use ratelimit_core::Policy;
use ratelimit_host::{HostLimiter, OpenOptions};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A bucket that gives back nothing while a test runs.
pub(crate) const BUCKET: &str = "bucket 10000 + 1/366d";
/// A log that needs several slots.
pub(crate) const LOG: &str = "sliding 300/day";
/// Outlasts any wait for the lock on a busy machine.
pub(crate) const DEADLINE: Duration = Duration::from_secs(60);

pub(crate) fn policies(text: &str) -> Vec<Policy> {
    Policy::parse_stack(text).expect("the text is a limit")
}

pub(crate) fn open(folder: &Path, limit: &str, max_identities: u64) -> HostLimiter {
    OpenOptions::new()
        .deadline(DEADLINE)
        .max_identities(max_identities)
        .open(folder, "test", &policies(limit))
        .expect("the folder can be used")
}

/// Returns the file of the only limit in a folder.
pub(crate) fn file(folder: &Path) -> PathBuf {
    let files = fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
    let mut files = files.filter(|path| path.extension().is_some_and(|extension| extension == "limits"));
    let (Some(file), None) = (files.next(), files.next()) else { panic!("not one file in {}", folder.display()) };
    file
}
