//! The catalog in a directory: one file for each name, beside the files of its limits.
//!
//! It is written only while a limit is opened, which can be months ago. So a reader also asks each limit's file when it
//! was last in use.

use super::layout::{STATE_AT, State};
use super::names;
use super::open::undo_umask;
use ratelimit_core::Policy;
use ratelimit_shared::catalog::{Catalog, Entry, Recorder, is_future, updated};
use ratelimit_shared::{above_standard_streams, identity, wall_clock_ms};
use rustix::fs::{FlockOperation, flock};
use std::fs::{self, File};
use std::io::{self, Read};
use std::mem::offset_of;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::time::Duration;

/// How often a lock is tried, a millisecond apart. Its holder may be paused, and opening must not hang.
const WRITE_TRIES: u32 = 1_000;
const READ_TRIES: u32 = 100;
/// A limit's file is locked for a moment by processes that only look at it.
const IN_USE_TRIES: u32 = 3;
/// A time of last use that is more recent needs no correction.
const RECENT_MS: u64 = 60_000;
/// No more is read of a damaged file.
const MAX_BYTES: u64 = 1 << 20;

/// Records a limit that has just been opened. A catalog that cannot be written is still read.
pub(crate) fn record(directory: &Path, recorder: &Recorder) {
    let (name, now_ms) = (recorder.name(), wall_clock_ms());
    let path = directory.join(names::catalog(name));
    let old = write(&path, recorder, now_ms).or_else(|_| read_bytes(&path)).unwrap_or_default();
    let mut catalog = Catalog::parse(&old);
    // This process has its own file open, so there is no need to wait for that lock.
    let entries = catalog.iter_mut().flat_map(|catalog| &mut catalog.entries);
    entries.filter(|entry| entry.policies == recorder.policies()).for_each(|own| own.last_used_ms = now_ms);
    recorder.found(Catalog::entries_of(catalog.map(|catalog| valid(directory, catalog, now_ms)), name), now_ms);
}

/// Returns the valid entries of a name, the most recently used first.
///
/// # Errors
/// If the catalog exists, but cannot be read.
pub fn read(directory: &Path, name: &str) -> io::Result<Vec<Entry>> {
    Ok(Catalog::entries_of(read_file(directory, &directory.join(names::catalog(name)))?, name))
}

/// Returns whether a limit has been opened in the directory before.
pub(crate) fn has_entry(directory: &Path, name: &str, policies: &[Policy]) -> bool {
    let bytes = read_bytes(&directory.join(names::catalog(name))).unwrap_or_default();
    Catalog::entries_of(Catalog::parse(&bytes), name).iter().any(|entry| entry.policies == policies)
}

/// Returns the catalogs of all names, in no order.
///
/// # Errors
/// If the directory or a catalog cannot be read, or all catalogs are damaged.
pub fn list(directory: &Path) -> io::Result<Vec<Catalog>> {
    let (mut catalogs, mut first_error) = (Vec::new(), None);
    for file in fs::read_dir(directory).map_err(at(directory))? {
        let (path, is_file) = file.and_then(|file| Ok((file.path(), file.file_type()?.is_file())))?;
        if is_file && path.extension().is_some_and(|extension| extension == "catalog") {
            match read_file(directory, &path) {
                Ok(catalog) => catalogs.extend(catalog),
                Err(error) if error.kind() == io::ErrorKind::InvalidData => first_error = first_error.or(Some(error)),
                Err(error) => return Err(error),
            }
        }
    }
    first_error.filter(|_| catalogs.is_empty()).map_or(Ok(catalogs), Err)
}

fn read_file(directory: &Path, path: &Path) -> io::Result<Option<Catalog>> {
    match read_bytes(path) {
        Ok(bytes) => match Catalog::parse(&bytes) {
            None if !bytes.is_empty() => Err(at(path)(io::Error::new(
                io::ErrorKind::InvalidData,
                "it is damaged; delete it, and restart the service",
            ))),
            catalog => Ok(catalog.map(|catalog| valid(directory, catalog, wall_clock_ms()))),
        },
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(at(path)(error)),
    }
}

fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

fn read_bytes(path: &Path) -> io::Result<Vec<u8>> {
    let file = open(path, false)?;
    // Without the lock, at worst an entry is missed.
    let _lock = Lock::take(&file, FlockOperation::NonBlockingLockShared, READ_TRIES);
    content(&file)
}

/// Returns the former content.
fn write(path: &Path, recorder: &Recorder, now_ms: u64) -> io::Result<Vec<u8>> {
    let file = open(path, true)?;
    undo_umask(file.metadata(), 0o600, |mode| file.set_permissions(mode));
    let _lock = Lock::take(&file, FlockOperation::NonBlockingLockExclusive, WRITE_TRIES)?;
    let old = content(&file)?;
    let new = updated(&old, recorder.name(), recorder.policies(), now_ms);
    file.write_all_at(new.as_bytes(), 0).and_then(|()| file.set_len(new.len() as u64))?;
    Ok(old)
}

/// It neither follows a link, nor blocks on a pipe.
fn open(path: &Path, writes: bool) -> io::Result<File> {
    let mut options = File::options();
    options.read(true).write(writes).create(writes).mode(0o600).custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK);
    above_standard_streams(|| options.open(path))
}

fn content(file: &File) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.take(MAX_BYTES).read_to_end(&mut bytes).map(|_| bytes)
}

/// Corrects the times of last use, and drops the entries that have expired or whose counters were deleted.
fn valid(directory: &Path, mut catalog: Catalog, now_ms: u64) -> Catalog {
    catalog.entries.retain_mut(|entry| {
        let stem = names::stem(&catalog.name, &identity(&catalog.name, &entry.policies));
        match above_standard_streams(|| File::open(directory.join(stem + ".limits"))) {
            Ok(file) => entry.last_used_ms = last_used_ms(&file, entry.last_used_ms, now_ms),
            Err(error) => return error.kind() != io::ErrorKind::NotFound,
        }
        true
    });
    catalog.at(now_ms)
}

/// Returns when a limit's file was last opened or written, or the current time if a process has it open.
fn last_used_ms(file: &File, opened_ms: u64, now_ms: u64) -> u64 {
    let mut written = [0; 8];
    let _ = file.read_exact_at(&mut written, (STATE_AT + offset_of!(State, latest_ms)) as u64);
    let times = [opened_ms, u64::from_le_bytes(written)].into_iter();
    let last_ms = times.filter(|time_ms| !is_future(*time_ms, now_ms)).max().unwrap_or(opened_ms);
    if now_ms.abs_diff(last_ms) > RECENT_MS && is_in_use(file) { now_ms } else { last_ms }
}

/// Returns whether a process has a limit's file open.
pub(crate) fn is_in_use(file: &File) -> bool {
    let lock = Lock::take(file, FlockOperation::NonBlockingLockExclusive, IN_USE_TRIES);
    lock.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
}

/// Closing the file would not release the lock if another thread has forked meanwhile.
struct Lock<'a>(&'a File);

impl Lock<'_> {
    fn take(file: &File, operation: FlockOperation, tries: u32) -> io::Result<Lock<'_>> {
        for _ in 1..tries {
            match flock(file, operation) {
                Err(rustix::io::Errno::WOULDBLOCK) => std::thread::sleep(Duration::from_millis(1)),
                result => return Ok(result.map(|()| Lock(file))?),
            }
        }
        Ok(flock(file, operation).map(|()| Lock(file))?)
    }
}

impl Drop for Lock<'_> {
    fn drop(&mut self) {
        let _ = flock(self.0, FlockOperation::Unlock);
    }
}
