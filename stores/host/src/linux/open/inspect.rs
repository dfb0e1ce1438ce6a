//! Tests a file's lock without taking it, for `ratelimit doctor`.

use super::{shareable, this_process};
use crate::linux::layout::{SLOTS_AT, START_BYTES, Start, VERSION};
use crate::linux::{map::Map, owner};
use rustix::fs::{FlockOperation, flock};
use std::{fs::File, io, os::unix::fs::FileExt, path::Path};

/// Returns the cause and remedy from the store's warning if the file's lock is stuck. It neither writes nor waits.
///
/// # Errors
/// If the file cannot be read, or this process cannot share the lock with its users.
#[doc(hidden)]
pub fn stuck_lock(path: &Path) -> io::Result<Option<String>> {
    let (file, mut bytes) = (File::options().read(true).write(true).open(path)?, [0; START_BYTES]);
    if file.metadata()?.len() < SLOTS_AT as u64 {
        return Ok(None);
    }
    file.read_exact_at(&mut bytes, 0)?;
    let map = Map::new(file, path, VERSION)?;
    // The next process resets the lock of an unused file. This test comes last, because it delays such a process.
    let is_in_use = || flock(map.file(), FlockOperation::NonBlockingLockExclusive).is_err();
    let users = match Start::read(&bytes) {
        Some(start) if start.version > VERSION => Err("a newer version"),
        start => shareable(start, &this_process([0; 32])?),
    };
    match users {
        Ok(_) => Ok((map.is_stuck_with(map.owner()) && is_in_use()).then(|| owner::stuck().cause().to_owned())),
        Err(by) if is_in_use() => Err(io::Error::other(format!("in use by {by}"))),
        Err(_) => Ok(None),
    }
}
